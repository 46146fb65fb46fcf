// Calls to the member that served the page: unary, streamed over HTTP, or over a WebSocket.
//
// The token is only in this module's memory. No cookie has it, so another site cannot make the
// browser send it.

import { PROBE_MS } from "../limits.ts";
import {
  ApiError,
  isAbort,
  needsLogin,
  restoringOf,
  UNKNOWN,
  unreachable,
  type Restoring,
} from "./errors.ts";

interface Failure {
  code?: number;
  message?: string;
}

let token = "";
let ahead: Map<string, Promise<unknown>> | undefined = new Map();
let awaitLogin: (() => Promise<void>) | undefined;
let showRestoring: ((restoring: Restoring | undefined) => void) | undefined;
/** The calls that wait for a restore from the archive. */
let waiting = 0;

/** Sets what shows the progress of a restore from the archive. It gets nothing once no call waits. */
export function onRestoring(show: typeof showRestoring) {
  showRestoring = show;
}

/** Sets what to wait for when a call needs a new token. The call is repeated afterwards. */
export function onLoginNeeded(wait: () => Promise<void>) {
  awaitLogin = wait;
}

/** Returns whether the token is a JWT, which has three parts. */
export async function authenticate(name: string, password: string): Promise<boolean> {
  // Without a leader this is rejected at once, and does not wait for its timeout.
  const response = await post("auth/authenticate", { name, password }, { "grpc-metadata-hasleader": "true" });
  token = ((await response.json()) as { token: string }).token;
  return token.split(".").length === 3;
}

/** Ends the token in the cluster. The call outlasts the page, so nobody learns of its failure. */
export function endToken() {
  if (token) void Promise.allSettled([post("overview/logout", {}, asCaller(), { keepalive: true })]);
  token = "";
}

/** Calls the method at `/v3/<path>`, which changes nothing. */
export function call<Response>(path: string, request: object = {}, signal?: AbortSignal) {
  return unary<Response>(path, request, () => signal);
}

/** As `call`, for a change. It may have happened although no answer came, and its error says so. */
export function change<Response>(path: string, request: object) {
  return call<Response>(path, request).catch((error) => {
    if (error instanceof ApiError) error.isOfChange = true;
    throw error;
  });
}

/** As `call`, for a question about the state: a member that hangs must not go on to look well. */
export function probe<Response>(path: string) {
  return unary<Response>(path, {}, () => AbortSignal.timeout(PROBE_MS));
}

/** Reads without a token while the page opens. The next equal call gets the result, also if it is an error. */
export function callAhead<Response>(path: string, request: object = {}) {
  const result = post(path, request, {}, { signal: AbortSignal.timeout(PROBE_MS) }).then(bodyOf);
  ahead?.set(path + JSON.stringify(request), result);
  return result as Promise<Response>;
}

/** Ends the opening of the page, so that no later call gets an old result. */
export function dropCallsAhead() {
  ahead = undefined;
}

/** Calls a method with a stream of responses. The member sends only as fast as they are taken. */
export async function* stream<Response>(path: string, request: object, signal?: AbortSignal) {
  const response = await onceRestored(() => post(path, request, asCaller(), { signal: signal ?? null }));
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = ""; ;) {
      const { done, value } = await reader.read().catch(disconnected);
      const lines = (value ?? "\n").split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop()!;
      for (const line of lines) if (line) yield resultOf<Response>(line);
      if (done) return;
    }
  } finally {
    // This fails only for a stream whose error was thrown above.
    reader.cancel().catch(() => {});
  }
}

/** As `stream`, for calls that stay open: a WebSocket takes none of the browser's six connections. */
export async function* socket<Response>(path: string, request: object, signal?: AbortSignal) {
  signal?.throwIfAborted();
  const url = `${location.origin.replace(/^http/, "ws")}/v3/${path}`;
  const connection = new WebSocket(url, token ? ["Bearer", token] : []);
  const lines = new ReadableStream<string>({
    start(queue) {
      connection.onopen = () => connection.send(JSON.stringify(request));
      connection.onmessage = ({ data }) => queue.enqueue(data);
      connection.onclose = () => queue.close();
    },
  }).getReader();
  const close = () => connection.close();
  signal?.addEventListener("abort", close);
  try {
    for (;;) {
      const { done, value } = await lines.read();
      signal?.throwIfAborted();
      if (done) throw unreachable();
      yield resultOf<Response>(value);
    }
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

function unary<Response>(path: string, request: object, signal: () => AbortSignal | undefined) {
  const send = () =>
    takeAhead(path, request) ?? post(path, request, asCaller(), { signal: signal() ?? null }).then(bodyOf);
  return onceRestored(send) as Promise<Response>;
}

function takeAhead(path: string, request: object) {
  if (!ahead) return undefined;
  const name = path + JSON.stringify(request);
  const result = ahead.get(name);
  ahead.delete(name);
  return result;
}

const asCaller = () => (token ? { authorization: token } : {});
const bodyOf = (response: Response): Promise<unknown> => response.json().catch(disconnected);

/** Repeats a call while the member restores from its archive. The member makes each attempt wait. */
async function onceRestored<T>(send: () => Promise<T>) {
  let waits = false;
  try {
    for (;;) {
      try {
        return await asUser(send);
      } catch (error) {
        const restoring = restoringOf(error);
        if (!restoring) throw error;
        if (!waits) waiting++;
        waits = true;
        showRestoring?.(restoring);
      }
    }
  } finally {
    if (waits && --waiting === 0) showRestoring?.(undefined);
  }
}

async function asUser<T>(send: () => Promise<T>) {
  for (;;) {
    const sent = token;
    try {
      return await send();
    } catch (error) {
      if (!awaitLogin || !needsLogin(error)) throw error;
      if (sent !== token) continue;
      token = "";
      await awaitLogin();
    }
  }
}

async function post(path: string, request: object, headers: object, options: RequestInit = {}) {
  const response = await fetch(`/v3/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(request),
    ...options,
  }).catch(disconnected);
  if (response.ok) return response;
  const text = await response.text().catch(disconnected);
  throw text.startsWith("{")
    ? errorOf(JSON.parse(text))
    : new ApiError(UNKNOWN, `HTTP ${response.status}: ${text}`);
}

function resultOf<Response>(line: string): Response {
  const message = JSON.parse(line);
  if (message.result) return message.result;
  throw errorOf(message);
}

function errorOf(body: Failure & { error?: Failure }): ApiError {
  const { code = UNKNOWN, message = "the call failed" } = body.error ?? body;
  return new ApiError(code, message);
}

function disconnected(error: unknown): never {
  throw isAbort(error) ? error : unreachable();
}
