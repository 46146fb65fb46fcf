// The line that starts a member that was added.

import { fromText, shellWord } from "../api/bytes.ts";
import { hexId } from "../ui/format.ts";
import type { Member } from "./overview.ts";

/** What the cluster learns only at the first start of a member. */
export interface Identity {
  name: string;
  clientUrl: string;
}

/** What was typed for the members that were added in this tab, by their ids. */
export const identities = new Map<string, Identity>();

/** A URL as a member takes it. Throws if it has more or less than scheme, host and port. */
export function memberUrl(typed: string): string {
  const [, url] = /^(https?:\/\/(?:[\w.-]+|\[[\da-f:.]+\]):\d{1,5})\/*$/i.exec(typed.trim()) ?? [];
  if (url && URL.canParse(url)) return url;
  throw new Error(
    `A member cannot have the URL ${typed}. Give only scheme, host and port: http://10.0.0.4:2379`,
  );
}

/** Throws unless the name can stand in `--initial-cluster` beside those of the members. */
export function checkName(name: string, members: Member[]) {
  if (!/^[^,=\s]+$/.test(name))
    throw new Error("This is no name. Give one without comma, equals sign or space.");
  if (members.some((member) => member.name === name))
    throw new Error(`There is a member ${name} already. Choose another name.`);
}

export function startLine(added: Member, { name, clientUrl }: Identity, members: Member[]): string {
  checkName(
    name,
    members.filter((member) => member !== added),
  );
  const { peerURLs } = added.member;
  const flags = {
    name,
    // The default is named after the member alone, and may hold the data of one that was removed.
    "data-dir": `${name}-${hexId(added.id)}.etcd`,
    "listen-peer-urls": peerURLs.map(listening).join(),
    "initial-advertise-peer-urls": peerURLs.join(),
    "listen-client-urls": listening(memberUrl(clientUrl)),
    "advertise-client-urls": memberUrl(clientUrl),
    "initial-cluster": members
      .flatMap((other) => other.member.peerURLs.map((url) => `${other === added ? name : other.name}=${url}`))
      .join(),
    "initial-cluster-state": "existing",
  };
  const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${shellWord(fromText(value))}`);
  return ["tenet", ...words].join(" \\\n  ");
}

/** A member listens on addresses, not on names. */
const listening = (url: string) => url.replace(/\/\/(?![\d.]+:|localhost:)[\w.-]+:/, "//0.0.0.0:");
