/** Browse, search, add, correct and forget memories. */
import type { Space, StoredMemory } from '@engram/client';
import { pinnedTag } from '@engram/memory/internal/choices';
import { useEffect, useRef, useState } from 'preact/hooks';
import { originKeys, projectMetadata } from '@engram/agents/origins';
import { Button, counted, focused, LinkButton, Problem } from './common.js';
import { Erase } from './erase.js';
import { Hit } from './hit.js';
import { hasToken, memory as node } from './node.js';
import { distinct, findProjects, ProjectChoice, projectOf, type Project } from './projects.js';
import { Spaces, useSpacePages } from './spaces.js';
import { errorOf, useLoaded } from './state.js';

const firstHits = 20;
const hitsMax = 1_000;
/** Typing goes on for some moments before a search is worth it. */
const typingMs = 200;

export function Memories() {
  const [space, setSpace] = useState('*');
  const [tag, setTag] = useState<string>();
  const [project, setProject] = useState<Project>();
  const [typed, setTyped] = useState('');
  const [cue, setCue] = useState('');
  const [limit, setLimit] = useState(firstHits);
  const [isAdding, setAdding] = useState(false);
  const [news, setNews] = useState('');
  const search = useRef<HTMLInputElement>(null);
  const summary = useRef<HTMLParagraphElement>(null);

  const spaces = useSpacePages();
  const known = useLoaded((signal) => findProjects(space, signal), [space]);
  const found = useLoaded(
    async (signal) => {
      const filter = {
        ...(tag !== undefined && { tags: [tag] }),
        ...(project && { metadata: { [originKeys.project]: project.id } }),
      };
      // Without a text, the latest memories come first.
      const wanted = cue === '' ? { afterMs: 0, ...filter } : { text: cue, ...filter };
      const answer = await node.recall(wanted, { space, limit, explain: true, signal });
      return { ...answer, cue };
    },
    [space, tag, project?.id, cue, limit],
  );

  useEffect(() => {
    const timer = setTimeout(() => setCue(typed.trim()), typingMs);
    return () => clearTimeout(timer);
  }, [typed]);
  useEffect(() => setLimit(firstHits), [space, tag, project?.id, cue]);
  useEffect(() => {
    const focusSearch = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.ctrlKey || event.metaKey || isField(event.target)) return;
      event.preventDefault();
      search.current?.focus();
    };
    addEventListener('keydown', focusSearch);
    return () => removeEventListener('keydown', focusSearch);
  }, []);

  const changed = (what: string): void => {
    setNews(what);
    // The element that had the focus is gone.
    summary.current?.focus({ preventScroll: true });
    spaces.reload();
    found.reload();
  };
  const { answer } = found;
  const isEmpty = answer?.memories.length === 0 && cue === '' && (tag ?? project) === undefined;
  const projects = distinct([
    ...(known.answer ?? []),
    ...(answer?.memories ?? []).map(({ memory }) => projectOf(memory)),
    project,
  ]);
  return (
    <div class="memories">
      <Spaces pages={spaces} chosen={space} onChoose={setSpace} />
      <section aria-label="Memories">
        <form class="search" role="search" onSubmit={(event) => (event.preventDefault(), setCue(typed.trim()))}>
          <input
            ref={search}
            type="search"
            aria-label="Search"
            aria-keyshortcuts="/"
            placeholder="Ask for a memory, as you would ask a person"
            autocomplete="off"
            value={typed}
            onInput={(event) => {
              setTyped(event.currentTarget.value);
              setNews('');
            }}
          />
          <Button class="primary" aria-expanded={isAdding} onClick={() => setAdding(!isAdding)}>
            Add
          </Button>
        </form>
        <p class="filters">
          <ProjectChoice projects={projects} chosen={project} onChoose={setProject} />
          <Button aria-pressed={tag === pinnedTag} onClick={() => setTag(tag === pinnedTag ? undefined : pinnedTag)}>
            Only pinned
          </Button>
        </p>
        {isAdding && (
          <Add
            space={space === '*' ? 'default' : space}
            project={project}
            spaces={spaces.answer?.spaces ?? []}
            onAdded={(stored) => (setAdding(false), changed(`Stored in ${stored.space}.`))}
            onCancel={() => setAdding(false)}
          />
        )}
        <p ref={summary} class="summary" role="status" tabIndex={-1}>
          {news !== '' && <span>{news} </span>}
          {answer && !isEmpty && summaryOf(answer.memories.length, answer.cue, limit)}
          {tag !== undefined && (
            <Button
              class="chip"
              aria-label={`Show memories without the tag ${tag}, too`}
              onClick={() => setTag(undefined)}
            >
              {tag} ×
            </Button>
          )}
        </p>
        {/* It would also erase the memories of the projects that are not shown. */}
        {space !== '*' && cue === '' && project === undefined && (
          <Erase
            key={`${space} ${tag}`}
            space={space}
            tag={tag}
            onErased={(what) => (tag === undefined ? setSpace('*') : setTag(undefined), changed(what))}
          />
        )}
        <Problem error={found.error} />
        {answer?.partial === true && (
          <p class="problem">
            Some memories could not be searched: {[...new Set(answer.missing.map(({ reason }) => reason))].join('; ')}
          </p>
        )}
        {isEmpty && !isAdding && <Nothing onAdd={() => setAdding(true)} />}
        <ol class="hits">
          {answer?.memories.map((hit) => (
            <Hit
              key={`${hit.memory.space}/${hit.memory.id}`}
              hit={hit}
              cue={answer.cue}
              onTag={setTag}
              projects={projects}
              onProject={setProject}
              onChanged={changed}
            />
          ))}
        </ol>
        {answer?.memories.length === limit && limit < hitsMax && (
          <Button onClick={() => setLimit(Math.min(limit * 4, hitsMax))}>Show more</Button>
        )}
      </section>
    </div>
  );
}

function isField(target: EventTarget | null): boolean {
  return target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
}

function summaryOf(count: number, cue: string, limit: number): string {
  const memories =
    count === limit ? `The first ${counted(count, 'memory', 'memories')}` : counted(count, 'memory', 'memories');
  if (cue !== '') return count === 0 ? 'No memory answers this.' : `${memories}, best first`;
  return count === 0 ? 'No memories.' : `${memories}, latest first`;
}

function Add({
  space,
  project,
  spaces,
  onAdded,
  onCancel,
}: {
  readonly space: string;
  readonly project: Project | undefined;
  readonly spaces: readonly Space[];
  readonly onAdded: (memory: StoredMemory) => void;
  readonly onCancel: () => void;
}) {
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<ReturnType<typeof errorOf>>();
  const add = async (form: HTMLFormElement): Promise<void> => {
    const fields = new FormData(form);
    const text = (name: string): string => String(fields.get(name)).trim();
    setBusy(true);
    try {
      const tags = text('tags')
        .split(',')
        .map((tag) => tag.trim())
        .filter(Boolean);
      const metadata = project && {
        ...projectMetadata({ name: project.name, ids: [project.id] }),
        [originKeys.remembered]: true,
      };
      onAdded(await node.remember(text('content'), { space: text('space'), tags, ...(metadata && { metadata }) }));
    } catch (error) {
      setProblem(errorOf(error));
      setBusy(false);
    }
  };
  return (
    <form
      class="add"
      aria-label="Add a memory"
      onSubmit={(event) => (event.preventDefault(), void add(event.currentTarget))}
      onKeyDown={(event) => {
        if (event.key === 'Escape') onCancel();
        if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) event.currentTarget.requestSubmit();
      }}
    >
      <label>
        What happened?
        <textarea name="content" rows={3} required ref={focused} />
      </label>
      <label>
        Space
        <input
          name="space"
          value={space}
          list="spaces"
          required
          pattern="[a-z0-9_\-]{3,64}"
          title="3 to 64 of a-z 0-9 _ -"
        />
        <datalist id="spaces">
          {spaces.map(({ space: known }) => (
            <option key={known} value={known} />
          ))}
        </datalist>
      </label>
      <label>
        Tags <span class="soft">with commas between them</span>
        <input name="tags" autocomplete="off" />
      </label>
      <Problem error={problem} />
      <p class="actions">
        <button type="submit" class="primary" disabled={isBusy}>
          {project ? `Store in ${project.name}` : 'Store'}
        </button>
        <Button onClick={onCancel}>Cancel</Button>
      </p>
    </form>
  );
}

function Nothing({ onAdd }: { readonly onAdd: () => void }) {
  const takesPrograms = !hasToken();
  return (
    <div class="nothing">
      <h2>Nothing is stored here yet</h2>
      <p>
        <LinkButton onClick={onAdd}>Add the first memory</LinkButton>
        {takesPrograms && ', or let a program do it:'}
      </p>
      {takesPrograms && (
        <pre>{`curl ${location.origin}/api/v1/memory -H 'content-type: application/json' \\
  -d '{"content":"Caroline adopted a grey cat called Ash"}'`}</pre>
      )}
    </div>
  );
}
