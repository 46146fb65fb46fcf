<!-- The roles: adding and deleting them, and their permissions. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { toWire } from "../api/bytes.ts";
  import { change } from "../api/client.ts";
  import { confirmed } from "../shell/dialogs.svelte.ts";
  import Change from "../ui/Change.svelte";
  import Form from "../ui/Form.svelte";
  import Table from "../ui/Table.svelte";
  import { checkRole, holdersOf } from "./conflict.ts";
  import type { Directory } from "./directory.ts";
  import GrantForm from "./GrantForm.svelte";
  import { describeActions, describeKeys, ROOT, type Grant } from "./rights.ts";

  let { users, roles, changed }: Directory & { changed: () => void } = $props();
  let isAdding = $state(false);
  let isGranting = $state(false);
  let role = $state("");

  async function takeAway(name: string, action: string, what: string, send: () => Promise<unknown>) {
    const seen = { users, roles };
    const holders = holdersOf(name, seen);
    const text = holders ? `This takes effect at once for ${holders}.` : "No user has this role.";
    await confirmed(
      { title: `${action} ${what}?`, text, action, danger: true },
      () => checkRole(name, seen).then(send),
      "The roles were changed.",
    );
    changed();
  }

  const remove = (name: string) =>
    takeAway(name, "Delete", `the role ${name}`, () => change("auth/role/delete", { role: name }));
  const revoke = (name: string, grant: Grant) =>
    takeAway(name, "Revoke", `${describeKeys(grant)} from ${name}`, () =>
      change("auth/role/revoke", { role: name, key: toWire(grant.key), range_end: toWire(grant.end) }),
    );
</script>

<section class="card stack">
  <div class="row apart">
    <h2>Roles</h2>
    <Change onclick={() => ([role, isAdding] = ["", true])}><Icon name="plus" />Add a role</Change>
  </div>
  <Table label="Roles" columns={["Role", "May", ""]}>
    {#each roles as { name, grants } (name)}
      <tr>
        <th scope="row">{name}</th>
        {#if name === ROOT}
          <td colspan="2">do everything</td>
        {:else}
          <td>
            {#each grants as grant, index (index)}
              <div class="grant">
                {describeActions(grant)}
                {describeKeys(grant)}
                <Change
                  plain
                  label="Revoke {describeKeys(grant)} from {name}"
                  onclick={() => revoke(name, grant)}
                >
                  <Icon name="close" />
                </Change>
              </div>
            {:else}
              <span class="soft">nothing yet</span>
            {/each}
          </td>
          <td class="actions">
            <Change plain label="Grant to {name}" onclick={() => ([role, isGranting] = [name, true])}>
              Grant
            </Change>
            <Change plain label="Delete the role {name}" onclick={() => remove(name)}>
              <Icon name="trash" />
            </Change>
          </td>
        {/if}
      </tr>
    {/each}
  </Table>
</section>

<Form
  title="Add a role"
  action="Add"
  bind:open={isAdding}
  submit={() => change("auth/role/add", { name: role }).then(changed)}
>
  <label class="labelled">Name <input class="field" required bind:value={role} /></label>
</Form>
<GrantForm {role} seen={{ users, roles }} bind:open={isGranting} {changed} />

<style>
  .grant {
    display: flex;
    align-items: center;
  }
</style>
