<!-- The collisions of a merge, each with its two sides and the choice between them. -->
<script lang="ts">
  import { withoutReturns } from "./line-ends.ts";
  import { isCollision, type Choice, type Region } from "./merge.ts";

  let { regions, choices = $bindable() }: { regions: Region[]; choices: (Choice | undefined)[] } = $props();

  const id = $props.id();
  const SIDES = [
    ["theirs", "Take theirs"],
    ["mine", "Keep mine"],
  ] as const;

  /** Lines are numbered as if all of mine stayed. */
  const collisions = $derived.by(() => {
    let line = 1;
    return regions.flatMap((region) => {
      const found = isCollision(region) ? [{ ...region, line }] : [];
      line += (isCollision(region) ? region.mine : region).length;
      return found;
    });
  });
</script>

{#snippet option(index: number, value: Choice, text: string)}
  <label>
    <input
      type="radio"
      name="{id}-{index}"
      checked={choices[index] === value}
      onchange={() => (choices[index] = value)}
    />
    {text}
  </label>
{/snippet}

<div class="stack">
  {#each collisions as collision, index (index)}
    <fieldset class={["card", { open: !choices[index] }]}>
      <legend>Collision {index + 1} of {collisions.length}, at line {collision.line}</legend>
      {#each SIDES as [side, text] (side)}
        <div>
          {@render option(index, side, text)}
          {#if collision[side].length}
            <!-- svelte-ignore a11y_no_noninteractive_tabindex (what scrolls must be reachable by keyboard) -->
            <pre class="mono" tabindex="0">{withoutReturns(`${collision[side].join("\n")}\n`)}</pre>
          {:else}
            <pre class="soft">These lines are deleted.</pre>
          {/if}
        </div>
      {/each}
      <p>{@render option(index, "both", "Keep both, theirs first")}</p>
    </fieldset>
  {/each}
</div>

<style>
  .stack {
    overflow: auto;
  }
  fieldset {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(16rem, 100%), 1fr));
    gap: var(--gap-2) var(--gap-3);
    margin: 0;
    padding: var(--gap-2) var(--gap-3);
  }
  .open {
    border-color: var(--warn);
  }
  legend {
    padding: 0 var(--gap-1);
    font-weight: 700;
  }
  pre {
    max-height: 7lh;
    margin: var(--gap-1) 0 0;
    padding: var(--gap-2);
    overflow: auto;
    border-radius: var(--round);
    background: var(--sunken);
    white-space: pre-wrap;
  }
  pre.soft {
    font: inherit;
  }
  p {
    grid-column: 1 / -1;
  }
</style>
