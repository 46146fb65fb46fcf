// The status of the member, which the shell keeps current for all pages.

import { createContext } from "svelte";
import type { Status } from "../api/messages.ts";

export const [useStatus, provideStatus] = createContext<() => Status & { isReachable: boolean }>();

/** Why the member shows no new changes; empty if it does. */
export const outageOf = ({ isReachable, leader }: Status & { isReachable: boolean }) =>
  !isReachable ? "No connection" : leader ? "" : "No leader";
