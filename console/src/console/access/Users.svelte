<!-- The users: adding and deleting them, their passwords and their roles. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { change } from "../api/client.ts";
  import { confirmed, toast } from "../shell/dialogs.svelte.ts";
  import { href } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Change from "../ui/Change.svelte";
  import Form from "../ui/Form.svelte";
  import Table from "../ui/Table.svelte";
  import { conflict, differences, grantsOfRole, rolesOfUser } from "./conflict.ts";
  import { readDirectory, type Directory } from "./directory.ts";
  import { ROOT } from "./rights.ts";

  let { users, roles, changed }: Directory & { changed: () => void } = $props();
  let open = $state(false);
  let draft = $state({
    isNew: true,
    name: "",
    password: "",
    repeated: "",
    had: [] as string[],
    wanted: [] as string[],
  });

  /** Whether root would lock itself out without this user, or without its role root. */
  const isNeeded = (name: string) => session.authEnabled && (name === ROOT || name === session.user);

  const isCertificateOnly = (name: string, all = users) =>
    all.some((user) => user.name === name && user.isCertificateOnly);

  function edit(name = "", had: string[] = []) {
    draft = { isNew: !name, name, password: "", repeated: "", had, wanted: [...had] };
    open = true;
  }

  /** Throws if the user, or a role that it is to get, has changed, and merges that into the form. */
  async function checkDraft() {
    const checked = draft;
    const { isNew, name, had, wanted } = checked;
    const added = wanted.filter((role) => !had.includes(role));
    const seen = { users: [{ name, roles: had }], roles };
    const now = await readDirectory();
    // The cluster would accept such a password, and drop it.
    if (!isNew && checked.password && isCertificateOnly(name, now.users)) {
      checked.password = checked.repeated = "";
      throw new Error(`Nothing was changed: ${name} cannot have a password. Save again for the roles alone.`);
    }
    const found = differences(seen, now, [...(isNew ? [] : [rolesOfUser(name)]), ...added.map(grantsOfRole)]);
    if (!found) return;
    const theirs = isNew ? [] : now.users.find((user) => user.name === name)?.roles;
    if (!theirs) throw conflict(found, "Close this form, and add the user again if it is needed.");
    checked.had = theirs;
    checked.wanted = now.roles
      .map((role) => role.name)
      .filter((role) => (had.includes(role) === wanted.includes(role) ? theirs : wanted).includes(role));
    throw conflict(found, "Both changes are merged above: check the roles, and save again.");
  }

  // Each step that succeeded is noted, so that the form can be sent again after an error.
  async function save() {
    const { isNew, name, password, had, wanted } = draft;
    if (password !== draft.repeated) throw new Error("The passwords differ. Type both again.");
    await checkDraft();
    if (isNew) await change("auth/user/add", { name, password, options: { no_password: !password } });
    draft.isNew = false;
    for (const role of wanted.filter((role) => !had.includes(role))) {
      await change("auth/user/grant", { user: name, role });
      draft.had = [...draft.had, role];
    }
    for (const role of had.filter((role) => !wanted.includes(role))) {
      await change("auth/user/revoke", { name, role });
      draft.had = draft.had.filter((other) => other !== role);
    }
    if (!isNew && password) await change("auth/user/changepw", { name, password });
    draft.password = draft.repeated = "";
    toast(`The user ${name} was saved.`);
  }

  async function remove(name: string) {
    const question = {
      title: `Delete the user ${name}?`,
      text: "Clients that log in with it are rejected at once.",
      action: "Delete",
      danger: true,
    };
    const seen = { users, roles };
    const deleteAsSeen = async () => {
      const found = differences(seen, await readDirectory(), [rolesOfUser(name)]);
      if (found) throw conflict(found);
      await change("auth/user/delete", { name });
    };
    await confirmed(question, deleteAsSeen, `The user ${name} was deleted.`);
    changed();
  }
</script>

<section class="card stack">
  <div class="row apart">
    <h2>Users</h2>
    <Change onclick={() => edit()}><Icon name="plus" />Add a user</Change>
  </div>
  <Table label="Users" columns={["User", "Roles", ""]}>
    {#each users as { name, roles, isCertificateOnly } (name)}
      <tr>
        <th scope="row">
          <a href={href("access", { user: name })}>{name}</a>
          {#if isCertificateOnly}<span class="badge soft">no password</span>{/if}
        </th>
        <td>{roles.join(", ") || "–"}</td>
        <td class="actions">
          <Change plain label="Edit the user {name}" onclick={() => edit(name, roles)}>
            <Icon name="write" />
          </Change>
          <Change plain disabled={isNeeded(name)} label="Delete the user {name}" onclick={() => remove(name)}>
            <Icon name="trash" />
          </Change>
        </td>
      </tr>
    {:else}
      <tr><td class="soft" colspan="3">No users yet. Begin with one named root.</td></tr>
    {/each}
  </Table>
</section>

<Form
  title={draft.isNew ? "Add a user" : `Edit ${draft.name}`}
  action="Save"
  bind:open
  submit={() => save().finally(changed)}
>
  {#if draft.isNew}<label class="labelled">
      Name <input class="field" required autocomplete="off" bind:value={draft.name} />
    </label>{/if}
  {#if !draft.isNew && isCertificateOnly(draft.name)}
    <p>
      This user was added without a password, for client certificates, and cannot get one. For a password,
      delete the user and add it again.
    </p>
  {:else}
    <label class="labelled">
      Password
      <input
        class="field"
        type="password"
        autocomplete="new-password"
        placeholder={draft.isNew ? "Empty for client certificates only, for good" : "Empty to keep it"}
        bind:value={draft.password}
      />
    </label>
    <label class="labelled">
      Repeat it <input
        class="field"
        type="password"
        autocomplete="new-password"
        bind:value={draft.repeated}
      />
    </label>
  {/if}
  <div class="row" role="group" aria-label="Roles">
    <strong>Roles</strong>
    {#each roles as { name } (name)}
      <label>
        <input
          type="checkbox"
          value={name}
          disabled={name === ROOT && isNeeded(draft.name)}
          bind:checked={
            () => draft.wanted.includes(name),
            (isWanted) =>
              (draft.wanted = isWanted
                ? [...draft.wanted, name]
                : draft.wanted.filter((role) => role !== name))
          }
        />
        {name}
      </label>
    {/each}
  </div>
</Form>
