// The users and roles that the caller may see: all for root, otherwise its own.

import { call } from "../api/client.ts";
import { session } from "../shell/session.svelte.ts";
import { EVERYTHING, ROOT, toGrant, type Grant, type Permission } from "./rights.ts";

export interface Directory {
  users: { name: string; roles: string[]; isCertificateOnly?: boolean }[];
  roles: { name: string; grants: Grant[] }[];
}

export async function readDirectory(signal?: AbortSignal): Promise<Directory> {
  const get = (path: string, request = {}) =>
    call<{ users?: string[]; roles?: string[]; perm?: Permission[] }>(`auth/${path}`, request, signal);
  const caller = await call<{ users_without_password?: string[] }>("overview/caller", {}, signal);
  const readUser = async (name: string) => ({
    name,
    roles: (await get("user/get", { name })).roles ?? [],
    isCertificateOnly: caller.users_without_password?.includes(name) ?? false,
  });
  const readRole = async (name: string) => ({
    name,
    grants: name === ROOT ? [EVERYTHING] : ((await get("role/get", { role: name })).perm ?? []).map(toGrant),
  });

  const userNames = session.isRoot ? ((await get("user/list")).users ?? []) : [session.user];
  const users = await Promise.all(userNames.map(readUser));
  // The role root can be granted without having been added.
  const roleNames = session.isRoot ? [ROOT, ...((await get("role/list")).roles ?? [])] : users[0]!.roles;
  return { users, roles: await Promise.all([...new Set(roleNames)].sort().map(readRole)) };
}
