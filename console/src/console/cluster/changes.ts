// Changes of members. Each is checked against fresh reports before its question, and again after it.

import { change } from "../api/client.ts";
import { attempt, confirm, toast, type Question } from "../shell/dialogs.svelte.ts";
import { etcdctl } from "../shell/session.svelte.ts";
import { hexId } from "../ui/format.ts";
import { againstDuty, againstRemoval, verdict, type Seat } from "./guards.ts";
import { readOverview, type Member } from "./overview.ts";

interface Plan {
  /** What happens to the member: "removed". */
  outcome: string;
  objection: (member: Seat, members: Seat[]) => string;
  question: (members: Member[]) => Question;
  run: () => Promise<unknown>;
}

export const makeLeader = ({ id, name }: Member) =>
  carryOut(id, {
    outcome: "made the leader",
    objection: againstDuty,
    question: () => ({
      title: `Make ${name} the leader?`,
      text: "Writes pause during the transfer, and those under way may have to be repeated.",
      action: "Move the leader",
    }),
    run: () => change("overview/move-leader", { targetID: id }),
  });

export const promote = ({ id, name }: Member) =>
  carryOut(id, {
    outcome: "promoted",
    objection: againstDuty,
    question: (members) => ({
      title: `Give ${name} a vote?`,
      text: afterwards(members.map((other) => ({ ...other, isVoter: other.isVoter || other.id === id }))),
      action: "Promote",
      command: etcdctl(`member promote ${hexId(id)}`),
    }),
    run: () => change("cluster/member/promote", { ID: id }),
  });

export const remove = ({ id, name }: Member) =>
  carryOut(id, {
    outcome: "removed",
    objection: againstRemoval,
    question: (members) => ({
      title: `Remove ${name}?`,
      text: `It stops, and can never return with its data. ${afterwards(members.filter((other) => other.id !== id))}`,
      action: "Remove",
      danger: true,
      type: name,
      command: etcdctl(`member remove ${hexId(id)}`),
    }),
    run: () => change("cluster/member/remove", { ID: id }),
  });

function afterwards(members: Seat[]): string {
  const { title, text } = verdict(members);
  return `Afterwards ${title.toLowerCase()}: ${text}`;
}

function carryOut(id: string, plan: Plan): Promise<boolean> {
  const check = async () => {
    const { members } = await readOverview();
    const member = members.find((member) => member.id === id);
    if (!member) throw new Error("This member was removed meanwhile.");
    const objection = plan.objection(member, members);
    if (objection) throw new Error(`Member ${member.name} cannot be ${plan.outcome}. ${objection}`);
    return { member, members };
  };
  return attempt(async () => {
    if (!(await confirm(plan.question((await check()).members)))) return;
    const { member } = await check();
    await plan.run();
    toast(`${member.name} was ${plan.outcome}.`);
  });
}
