/** Adds a memory. Its draft lasts until it is stored or cancelled, whatever else happens on the page. */
import { originKeys, projectMetadata } from '@engram/agents/origins';
import type { StoredMemory } from '@engram/client';
import { Random, UlidFactory } from '@engram/kernel';
import { shorten } from '@engram/kernel/internal/core';
import { signal } from '@preact/signals';
import { useAction } from './actions.js';
import { choice } from './address.js';
import { Field, focused, Form } from './common.js';
import { errorOf, mistake } from './errors.js';
import { memory as node } from './node.js';
import type { Project } from './projects.js';
import { tagsIn } from './tags.js';

interface Draft {
  readonly content: string;
  readonly tags: string;
  readonly space: string;
  readonly project: Project | undefined;
}

/** Absent until the user types. From then on, its space and project no longer follow the address. */
const draft = signal<Draft>();
/** The latest attempt, which may have been stored although it failed. */
let sent: { readonly id: string; readonly draft: Draft } | undefined;

const ids = new UlidFactory(Random.fromSeed(crypto.getRandomValues(new Uint32Array(4)).join()));

export const isAdding = signal(false);

export function Add({
  spaces,
  project,
  onClose,
}: {
  readonly spaces: readonly string[];
  readonly project: Project | undefined;
  readonly onClose: () => void;
}) {
  const shown = draft.value ?? { content: '', tags: '', space: choice.value.space || 'default', project };
  const change = (changes: Partial<Draft>): void => void (draft.value = { ...(draft.value ?? shown), ...changes });
  const discard = (): void => {
    draft.value = undefined;
    sent = undefined;
    onClose();
  };
  const action = useAction(async () => {
    const memory = await storeOnce(draft.value ?? shown);
    return { text: `Stored in ${memory.space}.`, memory };
  }, discard);
  return (
    <div class="card" onKeyDown={({ key }) => key === 'Escape' && onClose()}>
      <Form label="Add a memory" action={action} submit={`Store in ${shown.space}`} onCancel={discard}>
        <label class="wide">
          What happened?
          <textarea
            rows={3}
            ref={focused}
            readOnly={action.isBusy}
            value={shown.content}
            onInput={(event) => change({ content: event.currentTarget.value })}
          />
        </label>
        <Field
          label="Space"
          list="spaces"
          required
          pattern="[a-z0-9_\-]{3,64}"
          title="3 to 64 of a-z 0-9 _ -"
          value={shown.space}
          onText={(space) => change({ space })}
        />
        <Field label="Tags" note="with commas between them" value={shown.tags} onText={(tags) => change({ tags })} />
        <datalist id="spaces">
          {spaces.map((space) => (
            <option key={space} value={space} />
          ))}
        </datalist>
        {shown.project && <p class="wide soft">It belongs to the project {shown.project.name}.</p>}
      </Form>
    </div>
  );
}

/** Every attempt has the same id, so a node stores one of them. A draft that has changed since would be a second memory. */
async function storeOnce(typed: Draft): Promise<StoredMemory> {
  const { content, tags, space, project } = typed;
  if (content.trim() === '') throw mistake('The text is empty.', 'Write what to remember.');
  if (sent && JSON.stringify(sent.draft) !== JSON.stringify(typed)) {
    const first = await node.get(sent.id, { space: sent.draft.space });
    if (first) {
      sent = undefined;
      const message = `Your earlier attempt was stored in ${first.space}: “${shorten(first.content, 100)}”.`;
      throw mistake(message, 'Cancel and correct that memory, or store this as a second one.');
    }
  }
  const unsure = sent;
  sent = { id: unsure?.id ?? ids.next(Date.now()), draft: typed };
  const metadata = project && {
    ...projectMetadata({ name: project.name, ids: [project.id] }),
    [originKeys.remembered]: true,
  };
  try {
    return await node.remember(content.trim(), {
      id: sent.id,
      space,
      tags: tagsIn(tags),
      ...(metadata && { metadata }),
    });
  } catch (error) {
    // A refusal has stored nothing, and its space may be one that the key cannot read either.
    if (errorOf(error).details['indeterminate'] !== true) sent = unsure;
    throw error;
  }
}
