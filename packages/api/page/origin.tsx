/** Who wrote a memory, and what it has replaced. */
import type { Memory } from '@engram/client';
import { metadataKeys } from '@engram/memory/choices';
import { useState } from 'preact/hooks';
import { Moment, Problem, sentence } from './common.js';
import { memory as node } from './node.js';
import { useLoaded } from './state.js';

/** The key, the author and the source, as the writer gave them. A source is never a link: nobody has checked it. */
export function Origin({ memory: { metadata = {} } }: { readonly memory: Memory }) {
  const { [metadataKeys.key]: key, [metadataKeys.writtenBy]: author, [metadataKeys.source]: source } = metadata;
  return (
    <>
      {typeof key === 'string' && <span class="memory-key">key {key}</span>}
      {typeof author === 'string' && <span class="origin">by {author}</span>}
      {typeof source === 'string' && <span class="origin">from {source}</span>}
    </>
  );
}

/** Nothing for a memory that supersedes none. The versions are read when somebody asks for them. */
export function EarlierVersions({ memory }: { readonly memory: Memory }) {
  const [isOpen, setOpen] = useState(false);
  if (memory.metadata?.[metadataKeys.supersedes] === undefined) return null;
  return (
    <details class="versions" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Earlier versions</summary>
      {isOpen && <Versions of={memory} />}
    </details>
  );
}

function Versions({ of: { id, space } }: { readonly of: Memory }) {
  const { answer, error } = useLoaded((signal) => node.history(id, { space, signal }), [id, space]);
  const all = answer?.memories ?? [];
  const position = all.findIndex((version) => version.id === id);
  return (
    <>
      <Problem error={error} />
      {all
        .slice(0, position)
        .reverse()
        .map((version) => (
          <div key={version.id}>
            <p class="content">{version.content}</p>
            <div class="about">
              <Moment ms={version.whenMs} />
              <Origin memory={version} />
            </div>
          </div>
        ))}
      {answer?.missing.map((reason) => (
        <p key={reason}>{sentence(reason)}</p>
      ))}
    </>
  );
}
