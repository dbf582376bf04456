/** Browse, search, add, correct and forget memories. */
import { useRef, useState } from 'preact/hooks';
import { Add, isAdding } from './add.js';
import { choice } from './address.js';
import { Filters } from './filters.js';
import { find, type Found } from './finding.js';
import { List } from './list.js';
import { useLoaded, useReloadAfter } from './loading.js';
import { distinct, findProjects, projectOf } from './projects.js';
import { SearchField } from './search.js';
import { Spaces, useSpaces } from './spaces.js';

/** A change of the spaces' sizes brings the list sooner. */
const listEveryMs = (found: Found | undefined): number => (found?.missing.length ? 2_000 : 10_000);
const projectsEveryMs = 60_000;

export function Memories() {
  const chosen = choice.value;
  const [typed, setTyped] = useState(chosen.q);
  const adder = useRef<HTMLButtonElement>(null);

  const spaces = useSpaces();
  const found = useLoaded(['memories', chosen], (signal) => find(chosen, signal), listEveryMs);
  useReloadAfter(spaces.answer, 'memories');
  const where = chosen.space || '*';
  const known = useLoaded(['projects', where], (signal) => findProjects(where, signal), projectsEveryMs);
  const ofEntries = found.answer?.entries.map(({ memory }) => projectOf(memory)) ?? [];
  const projects = distinct([...(known.answer ?? []), ...ofEntries]);

  const stopAdding = (): void => {
    isAdding.value = false;
    adder.current?.focus();
  };
  // What was found for an earlier text does not stand under this one.
  const isTyping = typed.trim() !== chosen.q;
  return (
    <div class="memories">
      <Spaces loaded={spaces} />
      <section aria-label="Memories">
        <div class="search" role="search">
          <SearchField typed={typed} onType={setTyped} />
          <button
            ref={adder}
            type="button"
            class="primary"
            aria-expanded={isAdding.value}
            onClick={() => (isAdding.value = !isAdding.value)}
          >
            Add
          </button>
        </div>
        {isAdding.value && (
          <Add
            spaces={spaces.answer?.spaces.map(({ space }) => space) ?? []}
            project={projects.find(({ id }) => id === chosen.project)}
            onClose={stopAdding}
          />
        )}
        <Filters projects={projects} />
        <List found={isTyping ? { ...found, answer: undefined, error: undefined } : found} projects={projects} />
      </section>
    </div>
  );
}
