<!-- A choice between a few values, all of which are visible. -->
<script lang="ts" generics="T extends string | number">
  interface Props {
    label: string;
    options: readonly { value: T; text: string }[];
    value: T;
    choose: (value: T) => void;
  }
  let { label, options, value, choose }: Props = $props();
</script>

<div role="group" aria-label={label}>
  {#each options as option (option.value)}
    <button
      type="button"
      class="button"
      aria-pressed={option.value === value}
      onclick={() => choose(option.value)}
    >
      {option.text}
    </button>
  {/each}
</div>

<style>
  div {
    display: inline-flex;
  }
  .button {
    padding: 0 var(--gap-2);
    border-radius: 0;
  }
  .button:not(:first-child) {
    margin-left: -1px;
  }
  .button:first-child {
    border-radius: var(--round) 0 0 var(--round);
  }
  .button:last-child {
    border-radius: 0 var(--round) var(--round) 0;
  }
  .button:focus-visible,
  .button[aria-pressed="true"] {
    z-index: 1;
  }
</style>
