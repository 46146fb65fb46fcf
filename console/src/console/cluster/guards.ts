// How many members may fail, and which changes of members the console refuses.

import { BEHIND_MAX } from "../limits.ts";
import { count, plural } from "../ui/format.ts";
import type { Alarm, Member } from "./overview.ts";

export type Seat = Pick<Member, "name" | "isUp" | "isVoter" | "isLeader" | "isSelf" | "behind">;

/** What each alarm means for clients, the worst first. */
const ALARMS: Record<string, string> = {
  CORRUPT: "The data is corrupt: writes are rejected",
  NOSPACE: "No space is left: puts are rejected",
};

export function tally(members: Seat[]) {
  const voters = members.filter(({ isVoter }) => isVoter);
  const up = voters.filter(({ isUp }) => isUp).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  return { voters: voters.length, up, quorum, spare: up - quorum };
}

export function verdict(
  members: Seat[],
  alarms: Alarm[] = [],
): { tone: string; title: string; text: string } {
  const { voters, up, quorum, spare } = tally(members);
  if (voters === 0)
    return {
      tone: "bad",
      title: "The members are not known",
      text: "This member has not joined its cluster yet.",
    };
  const text = `${up} of ${plural(voters, "voter")} ${up === 1 ? "answers" : "answer"}, and a write needs ${quorum}.`;
  if (spare < 0) return { tone: "bad", title: "The quorum is lost", text };
  if (!members.some(({ isLeader }) => isLeader)) return { tone: "bad", title: "There is no leader", text };
  const alarm = Object.keys(ALARMS).find((name) => alarms.some(({ alarm }) => alarm === name));
  if (alarm) return { tone: "bad", title: ALARMS[alarm]!, text: `The alarm ${alarm} is raised. ${text}` };
  if (spare === 0)
    return { tone: "warn", title: up < voters ? "No further member may fail" : "No member may fail", text };
  return { tone: "good", title: `${spare === 1 ? "One member" : `${spare} members`} may fail`, text };
}

/** Why a member must not be removed; empty if it may. */
export function againstRemoval(member: Seat, members: Seat[]): string {
  const { voters, up, quorum, spare } = tally(members.filter((other) => other !== member));
  if (voters === 0) return `It is the only voter. Add and promote another member first.`;
  if (spare < 0)
    return `Only ${up} of the other voters would answer, and a write would need ${quorum}. Start or remove those that are down first.`;
  if (member.isSelf) return "It serves this console. Remove it in the console of another member.";
  return member.isLeader
    ? "It leads, so writes would wait for an election. Make another member the leader first."
    : "";
}

/** Why a member must not lead or get a vote; empty if it may. */
export function againstDuty({ isUp, behind }: Seat): string {
  if (!isUp) return "It does not answer. Start it first.";
  return Number(behind) > BEHIND_MAX
    ? `It is ${count(behind)} entries behind. Wait until it has caught up.`
    : "";
}
