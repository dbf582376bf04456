/** An imported note among its neighbours, in the order of their file. */
import type { Memory } from '@engram/client';
import { useState } from 'preact/hooks';
import { earlierVersionsOf } from '@engram/agents/corrections';
import { listAround } from '@engram/agents/mcp/ordered-list';
import { filePrefixIn } from '@engram/agents/origins';
import { LinkButton, Problem } from './common.js';
import { headingsOf } from './content.js';
import { memory as node } from './node.js';
import { useLoaded } from './state.js';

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
  const { answer, error } = useLoaded(
    (signal) => listAround((range) => node.list({ space, signal, ...range }), around, limit),
    [limit],
  );
  const notes = (answer?.memories ?? []).map((note) => ({ ...note, ...headingsOf(note) }));
  return (
    <>
      <Problem error={error} />
      {notes.map(({ id, content, headings, bodyStart }, at) => (
        <div key={id}>
          {headings !== notes[at - 1]?.headings && <p class="headings">{headings}</p>}
          <p class="content" aria-current={id === around || undefined}>
            {content.slice(bodyStart)}
            {answer!.superseded.includes(id) && <span class="soft"> (has a later version)</span>}
          </p>
        </div>
      ))}
      {answer?.partial === true && <p>The latest notes may be missing.</p>}
      {answer?.next !== undefined && <LinkButton onClick={() => setLimit(4 * limit)}>Read on</LinkButton>}
    </>
  );
}
