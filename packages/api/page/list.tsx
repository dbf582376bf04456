/** The memories that were found, and the ways to the others. */
import { useRef } from 'preact/hooks';
import { isAdding } from './add.js';
import { choice, choose, filterNames, type Choice } from './address.js';
import { Button, LinkButton, memories, Shown } from './common.js';
import { Erase } from './erase.js';
import { hitsMax, isListed, type Found } from './finding.js';
import { placeOf, useFocusIn } from './focus.js';
import { Hit } from './hit.js';
import type { Loaded } from './loading.js';
import { hasToken, storedKey } from './node.js';
import { Pages } from './pages.js';
import type { Project } from './projects.js';

export function List({ found, projects }: { readonly found: Loaded<Found>; readonly projects: readonly Project[] }) {
  const chosen = choice.value;
  const list = useRef<HTMLDivElement>(null);
  const focusLater = useFocusIn(list, found.answer !== undefined);
  const showMore = (shown: number): void => {
    focusLater(shown);
    choose({ limit: String(Math.min(4 * shown, hitsMax)) }, 'same');
  };
  const show = (answer: Found) => {
    const { entries, missing, next, isCut } = answer;
    const isWhole = missing.length === 0 && next === undefined && chosen.after === '';
    if (entries.length === 0 && isWhole && chosen.q === '' && filtersOf(chosen).length === 0) return <Nothing />;
    return (
      <>
        <div class="summary">
          <p role="status">{summaryOf(answer, chosen)}</p>
          {/* Under another filter, it would also erase memories that are not shown. */}
          {isListed(chosen) && filtersOf(chosen).every((name) => name === 'tag') && (
            <Erase space={chosen.space} tag={chosen.tag} />
          )}
        </div>
        {missing.length > 0 && <p class="problem">Some memories could not be searched: {missing.join('; ')}</p>}
        <ol class="hits">
          {entries.map((entry, at) => (
            <Hit
              key={placeOf(entry.memory)}
              entry={entry}
              neighbour={(entries[at + 1] ?? entries[at - 1])?.memory}
              projects={projects}
            />
          ))}
        </ol>
        {isListed(chosen) && <Pages of="memories" cursor="after" next={next} onTurn={() => list.current!.focus()} />}
        {isCut && (
          <p class="pages">
            {entries.length < hitsMax && <Button onClick={() => showMore(entries.length)}>Show more</Button>}
            <span class="soft">{restOf(entries.length, chosen)}</span>
          </p>
        )}
      </>
    );
  };
  return (
    <div ref={list} class="list" role="group" aria-label="Results" tabIndex={-1}>
      <Shown loaded={found}>{show}</Shown>
    </div>
  );
}

const filtersOf = (chosen: Choice) => (['project', ...filterNames] as const).filter((name) => chosen[name] !== '');

function summaryOf({ entries: { length }, isCut, next }: Found, chosen: Choice): string {
  const isPage = next !== undefined || (isListed(chosen) && chosen.after !== '');
  if (length === 0 && !isPage) return chosen.q === '' ? 'No memories.' : 'No memory answers this.';
  const count = isCut ? `The first ${memories(length)}` : `${memories(length)}${isPage ? ' on this page' : ''}`;
  if (chosen.q !== '') return `${count}, best first`;
  return `${count}, ${isListed(chosen) && chosen.order === 'oldest' ? 'oldest' : 'newest'} first`;
}

/** How to reach what a recall has left out. */
function restOf(shown: number, { q }: Choice): string {
  if (q === '') return 'Choose a space to page through all its memories, from either end.';
  return shown < hitsMax ? '' : 'A search shows no more. Add words or filters.';
}

function Nothing() {
  const { space } = choice.value;
  const takesPrograms = storedKey() === undefined;
  // A node answers for a space that the key may not read as for one that does not exist.
  const maySeeAll = takesPrograms || hasToken();
  const url = `${location.origin}/api/v1/memory`;
  return (
    <div class="nothing">
      <h2>{maySeeAll ? 'Nothing is stored here yet' : 'Nothing is stored here that your key may read'}</h2>
      <p>
        <LinkButton onClick={() => (isAdding.value = true)}>
          {maySeeAll ? 'Add the first memory' : 'Add a memory'}
        </LinkButton>
        {takesPrograms && ', or let a program do it:'}
      </p>
      {takesPrograms && (
        <pre>{`curl ${space ? `'${url}?space=${space}'` : url} -H 'content-type: application/json' \\
  -d '{"content":"Caroline adopted a grey cat called Ash"}'`}</pre>
      )}
    </div>
  );
}
