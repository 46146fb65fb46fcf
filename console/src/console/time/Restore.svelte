<!-- A button that shows what a restore would do, and then does it, in as few transactions as can be. -->
<script lang="ts">
  import { onDestroy, untrack } from "svelte";
  import Icon from "../../design/Icon.svelte";
  import type { Span } from "../keys/span.ts";
  import { toast } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Bar from "../ui/Bar.svelte";
  import Change from "../ui/Change.svelte";
  import Form from "../ui/Form.svelte";
  import { count, plural } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import ArchiveProgress from "./ArchiveProgress.svelte";
  import { partLength, partsOf, run, type Plan, type Step } from "./plan.ts";
  import { Selection } from "./selection.svelte.ts";
  import Steps from "./Steps.svelte";

  interface Props {
    text: string;
    /** The keys that the user must be allowed to write. */
    span: Span;
    /** The revision at which the page shows the live keys, if it does. */
    seen?: string | undefined;
    /** May tell which share of the values it has read. */
    plan: (signal: AbortSignal, onread: (share: number) => void) => Promise<Plan>;
    /** Called once the dialog has closed, if it may have changed anything. */
    ondone: () => void;
  }
  let { text, span, seen, plan, ondone }: Props = $props();

  let open = $state(false);
  let selection = $state.raw<Selection>();
  /** The keys that were restored since the dialog opened, and while it runs those that it is to reach. */
  let done = $state(0);
  let total = $state(0);
  let shareRead = $state(0);
  /** The steps of a transaction without an answer. The next plan shows whether it has happened. */
  let unanswered: Step[] = [];

  // Untracked, so that the plan changes only after a failed attempt, not while it is being checked.
  const planned = resource(async (signal) => (open ? untrack(() => prepare(signal)) : undefined));
  const steps = $derived(planned.value?.steps.filter((step) => selection?.has(step)) ?? []);
  const parts = $derived(partsOf(steps, planned.value?.length ?? 0, session));

  $effect(() => {
    if (!open && !total && (done || unanswered.length)) untrack(ondone);
  });
  onDestroy(() => (open = false));

  function begin() {
    [open, selection, done, unanswered] = [true, undefined, 0, []];
  }

  async function prepare(signal: AbortSignal) {
    const shown = seen;
    shareRead = 0;
    const { steps, revision } = await plan(signal, (share) => (shareRead = share));
    const left = new Set(steps.map(({ key }) => key));
    [done, unanswered] = [done + unanswered.filter(({ key }) => !left.has(key)).length, []];
    selection ??= new Selection(shown ?? revision);
    return { steps, length: await partLength(steps, session, signal) };
  }

  async function submit() {
    total = done + steps.length;
    try {
      toast(await runAll(parts));
    } catch (error) {
      planned.reload();
      throw error;
    } finally {
      total = 0;
    }
  }

  /** Runs parts until the dialog is closed. Returns what to tell about it. */
  async function runAll(parts: Step[][]): Promise<string> {
    let revision = "";
    for (const part of parts) {
      if (!open)
        return `Stopped after ${count(done)} of ${plural(total, "key")}. Restore again for the rest.`;
      unanswered = part;
      const { succeeded, header } = await run(part, session);
      unanswered = [];
      if (!succeeded)
        throw new Error(
          `Nothing ${done ? "more " : ""}was restored: someone else has written here meanwhile. Check the new list, and try again.`,
        );
      [done, revision] = [done + part.length, header.revision];
    }
    return `Restored ${plural(done, "key")} ${done === parts[0]!.length ? "at" : "up to"} revision ${revision}`;
  }
</script>

<svelte:window onbeforeunload={(event) => total && event.preventDefault()} />

{#if session.may("write", span.key, span.end)}
  <Change disabled={total > 0} onclick={begin}><Icon name="undo" />{text}</Change>
{/if}

<Form title={text} action="Restore" disabled={planned.loading || !steps.length} bind:open {submit}>
  {#if total}
    <p role="status"><Bar share={done / total} text="{count(done)} of {plural(total, 'key')} restored" /></p>
    <p class="soft small">Cancel stops after the present transaction. What is restored stays so.</p>
  {:else}
    {#if done}<p>
        <strong>{plural(done, "key was", "keys were")} restored.</strong> This is what is left:
      </p>{/if}
    <Problem error={planned.error} retry={planned.reload} />
    {#if planned.loading}
      <p class="soft" role="status">Finding out what would happen…</p>
      <ArchiveProgress plain />
      {#if shareRead}<p>
          <Bar share={shareRead} text="{Math.floor(100 * shareRead)} % of the values read" />
        </p>{/if}
    {:else if selection && planned.value?.steps.length}
      <Steps steps={planned.value.steps} {selection} />
      <p class="soft small">
        {#if parts.length > 1}
          This takes {count(parts.length)} transactions, and clients see the states between them. It stops at a
          key that someone else writes meanwhile, and can be continued.
        {:else}
          All of it happens in one transaction, and only if nobody writes these keys meanwhile.
        {/if}
      </p>
    {:else if !planned.error}
      <p>There is nothing to restore: the keys have these values already.</p>
    {/if}
  {/if}
</Form>
