// The list of lessons, in the order in which they build on each other.

import type { Lesson } from "./lesson.ts";
import { losingAFollower, losingTheLeader, splitBrain, twoAgainstTwo, whoCanWrite } from "./losing.ts";
import { aSlowDisk, aStaleRead, aWrite, catchingUp, firstElection, growing } from "./working.ts";

export const lessons: readonly Lesson[] = [
  whoCanWrite,
  firstElection,
  aWrite,
  losingAFollower,
  losingTheLeader,
  splitBrain,
  twoAgainstTwo,
  aSlowDisk,
  catchingUp,
  aStaleRead,
  growing,
];

export type { Lesson, Offer, Step } from "./lesson.ts";
export { markAt, marks } from "./lesson.ts";
