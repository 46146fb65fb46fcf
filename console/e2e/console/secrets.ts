// Certificates, the key of docs/operate/tokens.md, and browsers that present a certificate.
// It needs openssl, and for Firefox certutil and pk12util.

import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContextOptions } from "playwright-core";

const NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

/** Makes files in a folder, which is the working directory of the member. */
export class Secrets {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns the flags of a member that signs its tokens. */
  jwt(): string[] {
    this.#run("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out token-key.pem");
    return ["--auth-token=jwt,sign-method=ES256,priv-key=token-key.pem,ttl=1h"];
  }

  /** Returns the flags of a member that demands a certificate. That of the client has this subject. */
  tls(subject: string): string[] {
    this.#run(`openssl req -x509 ${NEW_KEY} -subj /CN=test-ca -keyout ca-key.pem -out ca.pem`);
    this.#issue("server", "/CN=server");
    this.#issue("client", subject);
    return [
      "--cert-file=server.pem",
      "--key-file=server-key.pem",
      "--trusted-ca-file=ca.pem",
      "--client-cert-auth",
    ];
  }

  /** Nobody can answer Chromium's question for a certificate, so Playwright presents it. */
  forChromium(origin: string): BrowserContextOptions {
    const [certPath, keyPath] = [join(this.#folder, "client.pem"), join(this.#folder, "client-key.pem")];
    return { ignoreHTTPSErrors: true, clientCertificates: [{ origin, certPath, keyPath }] };
  }

  /** Returns a profile that trusts the authority and has the client's certificate, as a user imports them. */
  forFirefox(): string {
    mkdirSync(join(this.#folder, "profile"));
    this.#run(
      "openssl pkcs12 -export -in client.pem -inkey client-key.pem -passout pass:secret -out client.p12",
    );
    this.#run("certutil -d profile -N --empty-password");
    this.#run("certutil -d profile -A -n test-ca -t C,, -i ca.pem");
    this.#run("pk12util -d profile -i client.p12 -W secret");
    return join(this.#folder, "profile");
  }

  #issue(name: string, subject: string) {
    const names = "-addext subjectAltName=DNS:localhost,IP:127.0.0.1";
    this.#run(`openssl req ${NEW_KEY} -subj ${subject} ${names} -keyout ${name}-key.pem -out ${name}.csr`);
    const signer = "-CA ca.pem -CAkey ca-key.pem -copy_extensions copy";
    this.#run(`openssl x509 -req -in ${name}.csr ${signer} -out ${name}.pem`);
  }

  #run(line: string) {
    const [program, ...words] = line.split(" ");
    execFileSync(program!, words, { cwd: this.#folder, stdio: "pipe" });
  }
}
