// The status of the member, which the shell keeps current for all pages.

import { createContext } from "svelte";
import type { Status } from "../api/messages.ts";

export const [useStatus, provideStatus] = createContext<() => Status>();
