// All members as the member behind the console reaches them, and what is wrong with them.

import { probe } from "../api/client.ts";
import type { Header, Status } from "../api/messages.ts";
import { hexId } from "../ui/format.ts";

/** A member as the cluster lists it. It has no name before its first start. */
export interface Listed {
  ID: string;
  name?: string;
  peerURLs: string[];
  clientURLs?: string[];
  isLearner?: boolean;
}

interface Report {
  member: Listed;
  role: string;
  /** That of an etcd has only the version. */
  status?: Partial<Status> & { version?: string };
  behind?: string;
  sync_p99_us?: string;
  syncs?: { le_us?: string; count?: string }[];
  round_trip_us?: string;
  uptime_s?: string;
  /** Absent without --backup-url. */
  backup?: { is_restorable?: boolean; age_s?: string };
  standby_lag_s?: string;
}

export interface Member extends Report {
  id: string;
  name: string;
  isUp: boolean;
  isVoter: boolean;
  isLeader: boolean;
  isStandBy: boolean;
  /** Whether it serves this console. */
  isSelf: boolean;
}

export interface Alarm {
  memberID?: string;
  alarm: string;
}

export interface Overview<M = Member> {
  header: Header;
  members: M[];
  alarms?: Alarm[];
  findings?: { weight: "CRITICAL" | "WARNING" | "ADVICE"; what: string; remedy: string }[];
  compact_revision?: string;
}

/** The age in seconds of the newest second that any member knows to be restorable. */
export function backupAge(members: Pick<Report, "backup">[]): number | undefined {
  const ages = members.flatMap(({ backup }) => (backup?.is_restorable ? Number(backup.age_s ?? 0) : []));
  return ages.length ? Math.min(...ages) : undefined;
}

export async function readOverview(): Promise<Overview> {
  const overview = await probe<Overview<Report>>("overview/members");
  const members = overview.members.map((report) => ({
    ...report,
    id: report.member.ID,
    name: report.member.name ?? hexId(report.member.ID),
    isUp: report.status !== undefined,
    isVoter: !report.member.isLearner,
    isLeader: report.role === "leader",
    isStandBy: report.role === "stand-by",
    isSelf: report.member.ID === overview.header.member_id,
  }));
  return { ...overview, members };
}
