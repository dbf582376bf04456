/** The spaces, with the number of their memories. */
import type { Space, SpaceList } from '@engram/client';
import { firstMs } from '@engram/common/zones';
import { useEffect, useRef } from 'preact/hooks';
import { choice, choose } from './address.js';
import { Button } from './common.js';
import { hitsMax } from './finding.js';
import { useLoaded, useReloadAfter, type Loaded } from './loading.js';
import { memory as node } from './node.js';
import { Pages } from './pages.js';

const spacesPerPage = 100;
const everyMs = 2_000;
const countedBytesMax = 1_048_576;

export function useSpaces(): Loaded<SpaceList> {
  const { spaces_after: after } = choice.value;
  return useLoaded(
    ['spaces', after],
    (signal) => node.spaces({ limit: spacesPerPage, ...(after && { after }), signal }),
    everyMs,
  );
}

interface Count {
  readonly memories: number;
  /** Otherwise it includes earlier versions, which no list shows. */
  readonly isExact: boolean;
}

/** A node counts every version. The spaces that one small recall can hold are counted as the list shows them. */
async function countsOf(spaces: readonly Space[], signal: AbortSignal): Promise<Record<string, Count>> {
  const counts = new Map(spaces.map(({ space, memories }) => [space, { memories, isExact: false }]));
  const small = smallestOf(spaces);
  if (small.length > 0) {
    const { memories, partial } = await node.recall({ afterMs: firstMs }, { space: small, limit: hitsMax, signal });
    const bySpace = Map.groupBy(memories, ({ memory }) => memory.space);
    for (const space of partial ? [] : small)
      counts.set(space, { memories: bySpace.get(space)?.length ?? 0, isExact: true });
  }
  return Object.fromEntries(counts);
}

function smallestOf(spaces: readonly Space[]): string[] {
  const names: string[] = [];
  let [memories, bytes] = [0, 0];
  for (const each of spaces.toSorted((a, b) => a.bytes - b.bytes)) {
    memories += each.memories;
    bytes += each.bytes;
    if (memories > hitsMax || bytes > countedBytesMax) break;
    names.push(each.space);
  }
  return names;
}

export function Spaces({ loaded: { answer, isOutdated } }: { readonly loaded: Loaded<SpaceList> }) {
  const { space: chosen, spaces_after: after } = choice.value;
  const heading = useRef<HTMLHeadingElement>(null);
  const row = useRef<HTMLUListElement>(null);
  const filled = answer?.spaces.filter(({ memories }) => memories > 0) ?? [];
  const { answer: counts } = useLoaded(['counts', after, answer !== undefined], (signal) => countsOf(filled, signal));
  useReloadAfter(answer, 'counts');
  const isWhole = answer?.partial === false && answer.next === undefined && after === '';
  // The chosen space may be empty, or on another page.
  const names = new Set([...filled.map(({ space }) => space), ...(chosen ? [chosen] : [])]);
  // On a telephone, the spaces are a row that scrolls.
  useEffect(() => {
    const button = row.current!.querySelector<HTMLElement>('[aria-pressed="true"]')!;
    row.current!.scrollLeft = button.offsetLeft - button.offsetHeight;
  }, [chosen, answer === undefined, counts === undefined]);
  return (
    <nav class={isOutdated ? 'spaces outdated' : 'spaces'} aria-label="Spaces">
      <h2 ref={heading} tabIndex={-1}>
        Spaces
      </h2>
      <ul ref={row}>
        <Entry space="" count={isWhole && counts ? sumOf(Object.values(counts)) : undefined} />
        {[...names].map((space) => (
          <Entry key={space} space={space} count={counts && Object.hasOwn(counts, space) ? counts[space] : undefined} />
        ))}
      </ul>
      {answer?.partial && <p class="soft">Some spaces may be missing.</p>}
      <Pages of="spaces" cursor="spaces_after" next={answer?.next} onTurn={() => heading.current!.focus()} />
    </nav>
  );
}

function sumOf(counts: readonly Count[]): Count {
  const memories = counts.reduce((sum, count) => sum + count.memories, 0);
  return { memories, isExact: counts.every(({ isExact }) => isExact) };
}

function Entry({ space, count }: { readonly space: string; readonly count: Count | undefined }) {
  return (
    <li>
      <Button aria-pressed={space === choice.value.space} onClick={() => choose({ space })}>
        <span>{space || 'All'}</span>{' '}
        {count && (
          <span class="count" title={count.isExact ? undefined : 'At most: earlier versions are counted too'}>
            {!count.isExact && '≤ '}
            {count.memories.toLocaleString('en')}
          </span>
        )}
      </Button>
    </li>
  );
}
