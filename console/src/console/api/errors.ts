// Errors of calls, and for each its cause and remedy in words.

/** Status codes of gRPC. */
export const UNKNOWN = 2;
const PERMISSION_DENIED = 7;
const UNAVAILABLE = 14;

export class ApiError extends Error {
  readonly code: number;
  /** Whether its call was to change something. */
  isOfChange = false;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export const unreachable = () => new ApiError(UNAVAILABLE, "this member does not answer");
export const isDenied = (error: unknown) => error instanceof ApiError && error.code === PERMISSION_DENIED;
export const isAbort = (error: unknown) => error instanceof DOMException && error.name === "AbortError";

/** Whether a call was rejected because it had no valid token. */
export function needsLogin(error: unknown): boolean {
  return (
    error instanceof ApiError && /invalid auth token|user name is empty|auth store is old/.test(error.message)
  );
}

/** Whether KV has refused a read that Browse may serve: of a compacted revision, or on a stand-by. */
export const needsBrowse = (error: unknown) =>
  error instanceof ApiError && /has been compacted|not supported for learner/.test(error.message);

/** How far the member is with a revision that it restores from its archive. */
export interface Restoring {
  revision: string;
  percent: number;
}

/** The progress in the error of a call that has to be repeated until a restore is done. */
export function restoringOf(error: unknown): Restoring | undefined {
  const found =
    error instanceof ApiError && /^restoring revision (\d+) from the archive: (\d+) %/.exec(error.message);
  return found ? { revision: found[1]!, percent: Number(found[2]) } : undefined;
}

/** The errors that leave open whether a change has happened. */
const UNCERTAIN = /does not answer|timed out|deadline exceeded|leader changed|server stopped|^HTTP 5/;

const REMEDIES: [RegExp, string][] = [
  [/^cannot read the archive/, "tenet backup status shows what the archive still has."],
  [/from the archive: \d+ %/, "Try again in a moment."],
  [/nearest second|cannot be restored/, "Choose another moment."],
  [/the archive is empty/, "Members shows the state of the backup."],
  [/does not answer/, "Check that it runs and that you can reach it, or open the console of another member."],
  [/no password user/, "This user has only a client certificate. For a password, root must add it anew."],
  [/authentication failed/, "Check both. Root can set a new password with etcdctl user passwd."],
  [/permission denied/, "Your roles do not allow this. Access shows what they do; root can grant more."],
  [
    /has been compacted/,
    "Choose a later revision, or open a snapshot. If the members run with --backup-url, the root role can read older ones.",
  ],
  [/future revision/, "Choose an earlier revision."],
  [/space exceeded/, "Delete keys, compact under Maintenance, then disarm the alarm under Members."],
  [/no leader|leader changed/, "Try again in a moment. If it lasts, start the members that are down."],
  [
    /timed out|deadline exceeded/,
    "The cluster may lack a quorum. Start the members that are down, and try again.",
  ],
  [/too many requests/, "The cluster is overloaded. Activity shows who sends the most."],
  [/too many operations/, "Choose fewer keys, or raise --max-txn-ops."],
  [/too large|larger than max/, "Send less at once, or raise --max-request-bytes."],
  [/in sync with leader/, "Start the learner, and wait until it has caught up."],
  [/too many learner/, "Promote or remove the present learner first."],
  [
    /unhealthy cluster|not enough started/,
    "All voters must have been connected for 5 seconds. Start those that are down, and try again.",
  ],
  [/URLs are invalid/, "Give scheme, host and port, such as http://10.0.0.4:2380."],
  [
    /not supported for learner/,
    "A learner or a stand-by cannot do this. Open the console of a voting member.",
  ],
  [/already exist/, "Choose another, or remove the present one first."],
  [/invalid auth management/, "While authentication is on, the user root and its role must stay."],
  [
    /^not found|HTTP 404/i,
    "The console needs JSON over HTTP. Start the member without --enable-grpc-gateway=false.",
  ],
  [/not found|not granted/, "It may have been removed meanwhile. Check the name, or open the page again."],
  [/CommonName/, "Use a client certificate without a common name, and log in with a password."],
  [/corrupt/, "Replace the member that the alarm under Members names."],
];

/** Cause and remedy as sentences. Errors that the page throws itself have both in their message. */
export function explain(error: unknown): { cause: string; remedy: string } {
  const message = error instanceof Error ? error.message : String(error);
  const text = message.replace(/^.*etcdserver: (mvcc: )?/, "").replace(/\.?\s*$/, ".");
  const cause = text.charAt(0).toUpperCase() + text.slice(1);
  if (!(error instanceof ApiError)) {
    const [first = "", ...rest] = cause.split(/(?<=\.) /);
    return { cause: first, remedy: rest.join(" ") };
  }
  const known = REMEDIES.find(([pattern]) => pattern.test(message));
  const remedy = known?.[1] ?? "Check what you entered and try again. The member's log may say more.";
  const isUncertain = error.isOfChange && UNCERTAIN.test(message);
  return { cause, remedy: isUncertain ? `${remedy} The change may still have happened.` : remedy };
}
