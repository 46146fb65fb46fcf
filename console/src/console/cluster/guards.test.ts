import { expect, test } from "vitest";
import { againstDuty, againstRemoval, verdict, type Seat } from "./guards.ts";

/** One letter for each member: Leader, follower, self, down, or n for a learner. */
const seats = (letters: string): Seat[] =>
  [...letters].map((name) => ({
    name,
    isUp: name !== "d",
    isVoter: name !== "n",
    isLeader: name === "L",
    isSelf: name === "s",
  }));

test.each([
  ["", "The members are not known"],
  ["L", "No member may fail"],
  ["Lfn", "No member may fail"],
  ["Lff", "One member may fail"],
  ["Lfff", "One member may fail"],
  ["Lffff", "2 members may fail"],
  ["Lfd", "No further member may fail"],
  ["ffddn", "The quorum is lost"],
  ["fff", "There is no leader"],
])("%s: %s", (letters, title) => expect(verdict(seats(letters)).title).toBe(title));

test("an alarm outweighs spare members, but not a lost quorum", () => {
  const alarms = [{ alarm: "NOSPACE" }];
  expect(verdict(seats("Lff"), alarms)).toMatchObject({
    tone: "bad",
    title: "No space is left: puts are rejected",
  });
  expect(verdict(seats("fdd"), alarms).title).toBe("The quorum is lost");
});

test.each([
  ["fLs", /^$/],
  ["dLs", /^$/],
  ["nL", /^$/],
  ["fLd", /would need 2/],
  ["Ln", /only voter/],
  ["Lfs", /It leads/],
  ["sLf", /serves this console/],
])("removing the first of %s", (letters, reason) => {
  const members = seats(letters);
  expect(againstRemoval(members[0]!, members)).toMatch(reason);
});

test("only a member that answers and has caught up may lead or vote", () => {
  const [follower, down] = seats("fd");
  expect(againstDuty(follower!)).toBe("");
  expect(againstDuty(down!)).toMatch(/does not answer/);
  expect(againstDuty({ ...follower!, behind: "50000" })).toMatch(/50,000 entries behind/);
});
