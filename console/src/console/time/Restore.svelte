<!-- A button that shows what a restore would do, and then does it in one transaction. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Icon from "../../design/Icon.svelte";
  import type { Span } from "../keys/span.ts";
  import { toast } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Change from "../ui/Change.svelte";
  import Form from "../ui/Form.svelte";
  import { plural, size } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import ChangeRow from "./ChangeRow.svelte";
  import { run, type Plan, type Step } from "./plan.ts";

  interface Props {
    text: string;
    /** The keys that the user must be allowed to write. */
    span: Span;
    plan: (signal: AbortSignal) => Promise<Plan>;
    ondone: () => void;
  }
  let { text, span, plan, ondone }: Props = $props();

  const ACTIONS = {
    created: { word: "Bring back", rest: "deleted since" },
    changed: { word: "Overwrite", rest: "with the earlier value" },
    deleted: { word: "Delete", rest: "created since" },
  };
  type Kind = keyof typeof ACTIONS;
  const KINDS = Object.keys(ACTIONS) as Kind[];
  const kindOf = ({ value, seen }: Step): Kind =>
    value === null ? "deleted" : seen === "0" ? "created" : "changed";

  let open = $state(false);
  let wanted = $state<Kind[]>([]);
  // Untracked, so that the plan changes only after a failed attempt, not while it is being checked.
  const planned = resource(async (signal) => (open ? untrack(() => plan(signal)) : undefined));
  const all = $derived(planned.value?.steps ?? []);
  const steps = $derived(all.filter((step) => wanted.includes(kindOf(step))));

  async function submit() {
    const { succeeded, header } = await run({ ...planned.value!, steps }, session);
    if (!succeeded) {
      planned.reload();
      throw new Error(
        "Nothing was restored: someone else has written here meanwhile. Check the new list, and try again.",
      );
    }
    toast(`Restored ${plural(steps.length, "key")} at revision ${header.revision}`);
    ondone();
  }

  function toggle(kind: Kind) {
    wanted = wanted.includes(kind) ? wanted.filter((other) => other !== kind) : [...wanted, kind];
  }
</script>

{#if session.may("write", span.key, span.end)}
  <Change onclick={() => ([open, wanted] = [true, ["created", "changed"]])}>
    <Icon name="undo" />{text}
  </Change>
{/if}

<Form title={text} action="Restore" disabled={planned.loading || !steps.length} bind:open {submit}>
  <Problem error={planned.error} retry={planned.reload} />
  {#if planned.loading}
    <p class="soft" role="status">Finding out what would happen…</p>
  {:else if all.length}
    {#each KINDS as kind (kind)}
      {const keys = $derived(all.filter((step) => kindOf(step) === kind).length)}
      {#if keys}
        <label class="row">
          <input type="checkbox" checked={wanted.includes(kind)} onchange={() => toggle(kind)} />
          {ACTIONS[kind].word}
          {plural(keys, "key")}
          {ACTIONS[kind].rest}
        </label>
      {/if}
    {/each}
    {#if steps.length}
      <div class="card" style:height="clamp(6.25rem, {steps.length * 2 + 0.25}rem, 35vh)">
        <VirtualList label="What will happen" count={steps.length}>
          {#snippet row(index)}
            {const step = $derived(steps[index]!)}
            <ChangeRow
              key={step.key}
              kind={kindOf(step)}
              word={ACTIONS[kindOf(step)].word}
              note={step.value === null ? "" : size(step.value.length)}
            />
          {/snippet}
        </VirtualList>
      </div>
    {/if}
    <p class="soft small">
      All of it happens in one transaction, and only if nobody has put these keys since revision {planned
        .value?.revision}. Restored keys have no lease.
    </p>
  {:else if !planned.error}
    <p>There is nothing to restore: the keys are as they were.</p>
  {/if}
</Form>

<style>
  .card {
    padding: 0;
    overflow: hidden;
  }
</style>
