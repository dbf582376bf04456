/** What narrows and orders the list. */
import { pinnedTag } from '@engram/memory/internal/choices';
import { useEffect, useRef, useState } from 'preact/hooks';
import { choice, choose, filterNames, type FilterName } from './address.js';
import { Button, Field } from './common.js';
import { isListed } from './finding.js';
import { ProjectChoice, type Project } from './projects.js';

const fields: Readonly<Record<FilterName, { label: string; type?: 'date'; placeholder?: string }>> = {
  tag: { label: 'Tag' },
  memory_key: { label: 'Key' },
  author: { label: 'Author' },
  from: { label: 'From', type: 'date' },
  until: { label: 'Until', type: 'date' },
  where: { label: 'Metadata', placeholder: 'plan=pro; score>=3' },
};

export function Filters({ projects }: { readonly projects: readonly Project[] }) {
  const chosen = choice.value;
  const [isOpen, setOpen] = useState(false);
  const opener = useRef<HTMLButtonElement>(null);
  const isPinned = chosen.tag === pinnedTag;
  const remove = (name: FilterName): void => {
    choose({ [name]: '' });
    opener.current!.focus();
  };
  return (
    <>
      <p class="filters">
        <ProjectChoice projects={projects} />
        {isListed(chosen) && (
          <select
            aria-label="Order"
            value={chosen.order === 'oldest' ? 'oldest' : ''}
            onChange={(event) => choose({ order: event.currentTarget.value })}
          >
            <option value="">Newest first</option>
            <option value="oldest">Oldest first</option>
          </select>
        )}
        <Button aria-pressed={isPinned} onClick={() => choose({ tag: isPinned ? '' : pinnedTag })}>
          Only pinned
        </Button>
        <button ref={opener} type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          Filters
        </button>
        {filterNames
          .filter((name) => chosen[name] !== '')
          .map((name) => (
            <Button key={name} class="chosen" onClick={() => remove(name)}>
              <span class="visually-hidden">Remove the filter </span>
              {fields[name].label}: {chosen[name]} <span aria-hidden="true">×</span>
            </Button>
          ))}
      </p>
      <FilterForm isOpen={isOpen} />
    </>
  );
}

function FilterForm({ isOpen }: { readonly isOpen: boolean }) {
  const chosen = choice.value;
  /** What is typed, and not applied yet. */
  const [typed, setTyped] = useState<Partial<Record<FilterName, string>>>({});
  useEffect(
    () => setTyped({}),
    filterNames.map((name) => chosen[name]),
  );
  return (
    <form
      class="card fields narrow"
      aria-label="Filters"
      hidden={!isOpen}
      onSubmit={(event) => (event.preventDefault(), choose(typed))}
    >
      {filterNames.map((name) => (
        <Field
          key={name}
          {...fields[name]}
          value={typed[name] ?? chosen[name]}
          onText={(text) => setTyped((before) => ({ ...before, [name]: text }))}
        />
      ))}
      <p class="actions">
        <button type="submit" class="primary">
          Apply
        </button>
      </p>
    </form>
  );
}
