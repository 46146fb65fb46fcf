<!-- What a user may do, through which role, and the answer for one key or prefix. -->
<script lang="ts">
  import { parse, prefixEnd } from "../api/bytes.ts";
  import { route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import type { Directory } from "./directory.ts";
  import { covering, describeActions, describeKeys, ROOT } from "./rights.ts";

  let { users, roles }: Directory = $props();

  const user = $derived(users.find(({ name }) => name === (route.get("user") || session.user)) ?? users[0]!);
  const grants = $derived(
    roles
      .filter(({ name }) => user.roles.includes(name))
      .flatMap(({ name, grants }) => grants.map((grant) => ({ ...grant, role: name }))),
  );
  const key = $derived(parse(route.get("key")));
  const isPrefix = $derived(route.get("as") === "prefix");
</script>

<section class="card beside" aria-label="Rights">
  <div class="stack">
    <h2>What may {user.name} do?</h2>
    <ul>
      {#each grants as grant, index (index)}
        <li>
          <strong>{describeActions(grant)}</strong>
          {describeKeys(grant)} <span class="soft">by the role {grant.role}</span>
        </li>
      {:else}
        <li>Nothing with keys: no role of this user has a permission.</li>
      {/each}
      {#if user.roles.includes(ROOT)}<li>
          <strong>manage</strong> members, users, compaction and snapshots
        </li>{/if}
    </ul>
  </div>
  <div class="stack">
    <div class="row">
      {#if users.length > 1}
        <select
          class="field"
          aria-label="User to check"
          value={user.name}
          onchange={(event) => route.set({ user: event.currentTarget.value })}
        >
          {#each users as { name } (name)}<option value={name}>{name}</option>{/each}
        </select>
      {/if}
      <input
        class="field mono"
        aria-label="Key to check"
        placeholder="Check a key"
        spellcheck="false"
        value={route.get("key")}
        oninput={(event) => route.set({ key: event.currentTarget.value }, { replace: true })}
      />
      <label>
        <input
          type="checkbox"
          checked={isPrefix}
          onchange={() => route.set({ as: isPrefix ? null : "prefix" })}
        /> as a prefix
      </label>
    </div>
    <p class="row" role="status">
      {#each key ? (["read", "write"] as const) : [] as action (action)}
        {const used = $derived(
          new Set(covering(grants, action, key, isPrefix ? prefixEnd(key) : "").map(({ role }) => role)),
        )}
        <span class="badge {used.size ? 'good' : 'bad'}">
          {used.size
            ? `May ${action}, by ${[...used].join(" and ")}`
            : `May not ${action}${isPrefix ? " all of it" : ""}`}
        </span>
      {/each}
    </p>
  </div>
</section>

<style>
  .mono {
    flex: 1 1 8rem;
  }
  li {
    overflow-wrap: anywhere;
  }
</style>
