/** An imported note among its neighbours, in the order of their file. */
import type { Memory } from '@engram/client';
import { useState } from 'preact/hooks';
import { earlierVersionsOf } from '@engram/agents/corrections';
import { listAround } from '@engram/agents/mcp/ordered-list';
import { filePrefixIn } from '@engram/agents/origins';
import { LinkButton, Shown } from './common.js';
import { headingsOf } from './content.js';
import { useLoaded } from './loading.js';
import { memory as node } from './node.js';

const firstNotes = 12;

/** Nothing for a memory that is from no file. A later version opens at the note that it replaces. */
export function Section({ memory: { id, space, metadata } }: { readonly memory: Memory }) {
  const [isOpen, setOpen] = useState(false);
  const around = [id, ...earlierVersionsOf(metadata)].find(filePrefixIn);
  if (around === undefined) return null;
  return (
    <details class="versions section" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Open in its section</summary>
      {isOpen && <Notes space={space} around={around} />}
    </details>
  );
}

function Notes({ space, around }: { readonly space: string; readonly around: string }) {
  const [limit, setLimit] = useState(firstNotes);
  const section = useLoaded(['section', space, around, limit], async (signal) => {
    const page = await listAround((range) => node.list({ space, signal, ...range }), around, limit);
    return { ...page, notes: page.memories.map((note) => ({ ...note, ...headingsOf(note) })) };
  });
  const readOn = (button: HTMLElement): void => {
    button.closest('details')!.querySelector('summary')!.focus({ preventScroll: true });
    setLimit(4 * limit);
  };
  return (
    <Shown loaded={section}>
      {({ notes, superseded, partial, next }) => (
        <>
          {notes.map(({ id, content, headings, bodyStart }, at) => (
            <div key={id}>
              {headings !== notes[at - 1]?.headings && <p class="headings">{headings}</p>}
              <p class="content" aria-current={id === around || undefined}>
                {content.slice(bodyStart)}
                {superseded.includes(id) && <span class="soft"> (has a later version)</span>}
              </p>
            </div>
          ))}
          {partial === true && <p>The latest notes may be missing.</p>}
          {next !== undefined && <LinkButton onClick={(event) => readOn(event.currentTarget)}>Read on</LinkButton>}
        </>
      )}
    </Shown>
  );
}
