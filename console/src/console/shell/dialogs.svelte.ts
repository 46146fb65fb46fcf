// Questions and notices that any page can raise. `Dialogs.svelte` shows them.

import { isAbort } from "../api/errors.ts";
import { TOAST_MS } from "../limits.ts";
import { session } from "./session.svelte.ts";

export interface Question {
  title: string;
  text: string;
  /** The label of the button that says yes. */
  action: string;
  danger?: boolean;
  /** A word that must be typed first. */
  type?: string;
  /** The line that does the same in a shell. */
  command?: string | undefined;
}

class Dialogs {
  question = $state.raw<Question & { answer: (yes: boolean) => void }>();
  notice = $state("");
  error = $state.raw<unknown>();
}

export const dialogs = new Dialogs();
let timer: ReturnType<typeof setTimeout>;

export function confirm(question: Question): Promise<boolean> {
  dialogs.question?.answer(false);
  return new Promise((resolve) => {
    const answer = (yes: boolean) => {
      dialogs.question = undefined;
      resolve(yes);
    };
    dialogs.question = { ...question, answer };
  });
}

/** Whether changes are allowed. While the console is read-only, it asks. */
export async function mayChange(): Promise<boolean> {
  session.writable ||= await confirm({
    title: "The console is read-only",
    text: "Allow changes in this tab? It is read-only again after a reload, or with the switch at the top.",
    action: "Allow changes",
  });
  return session.writable;
}

export function toast(text: string) {
  dialogs.notice = text;
  clearTimeout(timer);
  timer = setTimeout(() => (dialogs.notice = ""), TOAST_MS);
}

/** Runs an action, and shows `done` or its error. Returns whether it succeeded. */
export async function attempt(action: () => Promise<unknown>, done = ""): Promise<boolean> {
  dialogs.error = undefined;
  try {
    await action();
    if (done) toast(done);
    return true;
  } catch (error) {
    if (!isAbort(error)) dialogs.error = error;
    return false;
  }
}

/** Asks, and attempts the action if the answer is yes. */
export async function confirmed(
  question: Question,
  action: () => Promise<unknown>,
  done: string,
): Promise<boolean> {
  return (await confirm(question)) && attempt(action, done);
}
