/** Who wrote a memory, with which metadata, and what it has replaced. */
import type { Memory } from '@engram/client';
import { shorten } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { useState } from 'preact/hooks';
import { LinkButton, Moment, Shown } from './common.js';
import { sentence } from './errors.js';
import { useLoaded } from './loading.js';
import { metadataBeyondText } from './metadata-pairs.js';
import { memory as node } from './node.js';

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

/** A row of a wide table has hundreds of keys. */
const keysShown = 8;
const valueCharacters = 80;

/** The writer's own metadata, which tells apart two records with the same text. */
export function Metadata({ memory }: { readonly memory: Memory }) {
  const [isOpen, setOpen] = useState(false);
  const pairs = metadataBeyondText(memory);
  if (pairs.length === 0) return null;
  const isLong = pairs.length > keysShown || pairs.some(({ text }) => text.length > valueCharacters);
  return (
    <div class="about">
      <dl class="metadata" aria-label="Metadata">
        {(isOpen ? pairs : pairs.slice(0, keysShown)).map(({ key, text }) => (
          <div key={key}>
            <dt>{key}</dt>
            <dd>{isOpen ? text : shorten(text, valueCharacters)}</dd>
          </div>
        ))}
      </dl>
      {isLong && <LinkButton onClick={() => setOpen(!isOpen)}>{isOpen ? 'Less metadata' : 'All metadata'}</LinkButton>}
    </div>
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
  const history = useLoaded(['history', space, id], (signal) => node.history(id, { space, signal }));
  const earlier = (all: readonly Memory[]): Memory[] => {
    const position = all.findIndex((version) => version.id === id);
    return all.slice(0, position).reverse();
  };
  return (
    <Shown loaded={history}>
      {({ memories, missing }) => (
        <>
          {earlier(memories).map((version) => (
            <div key={version.id}>
              <p class="content">{version.content}</p>
              <div class="about">
                <Moment ms={version.whenMs} />
                <Origin memory={version} />
              </div>
              <Metadata memory={version} />
            </div>
          ))}
          {missing.map((reason) => (
            <p key={reason}>{sentence(reason)}</p>
          ))}
        </>
      )}
    </Shown>
  );
}
