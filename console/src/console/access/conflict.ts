// Guards changes of users and roles by what was seen.
//
// The Auth API has no compare, so the page reads again just before a change. A change by someone else
// between that read and the write is not noticed.

import { readDirectory, type Directory } from "./directory.ts";
import { describeActions, describeKeys } from "./rights.ts";

/** States something that a change relies on. Different states give different sentences. */
type Fact = (directory: Directory) => string;

/** Throws if the permissions or the users of a role are not those that were seen. */
export async function checkRole(name: string, seen: Directory) {
  const found = differences(seen, await readDirectory(), [grantsOfRole(name), usersOfRole(name)]);
  if (found) throw conflict(found);
}

/** The facts that are no longer as they were seen; empty if there are none. */
export const differences = (seen: Directory, now: Directory, facts: Fact[]) =>
  facts.flatMap((fact) => (fact(seen) === fact(now) ? [] : fact(now))).join(" ");

export const conflict = (found: string, remedy = "Repeat your change if you still want it.") =>
  new Error(`Nothing was changed: the page was out of date. ${found} ${remedy}`);

export function rolesOfUser(name: string): Fact {
  return ({ users }) => {
    const roles = users.find((user) => user.name === name)?.roles.toSorted();
    if (!roles) return `The user ${name} was deleted.`;
    if (!roles.length) return `The user ${name} now has no role.`;
    return `The user ${name} now has the ${roles.length > 1 ? "roles" : "role"} ${roles.join(", ")}.`;
  };
}

export function grantsOfRole(name: string): Fact {
  return ({ roles }) => {
    const grants = roles.find((role) => role.name === name)?.grants;
    if (!grants) return `The role ${name} was deleted.`;
    const rights = grants.map((grant) => `${describeActions(grant)} ${describeKeys(grant)}`);
    return `The role ${name} may now ${rights.join("; ") || "do nothing"}.`;
  };
}

function usersOfRole(name: string): Fact {
  return (directory) => `The role ${name} is now held by ${holdersOf(name, directory) || "no user"}.`;
}

/** The names of the users that have a role, as a list for a sentence. */
export const holdersOf = (role: string, { users }: Directory) =>
  users.flatMap(({ name, roles }) => (roles.includes(role) ? name : [])).join(", ");
