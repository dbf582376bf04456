/** The buttons of `npm run cluster`, which break and heal nodes, and the count of what that loses. */
import type { EngramError } from '@engram/client';
import { useState } from 'preact/hooks';
import { Button, Problem } from './common.js';
import { errorOf, sentence } from './errors.js';
import { reload, useLoaded } from './loading.js';
import { ask } from './node.js';

const tokenName = 'engram-playground';
const everyMs = 1_000;

/**
 * The address that `npm run cluster` prints has the token. It moves from there to where nobody reads it over a shoulder. Returns
 * whether there was one.
 */
export function takeToken(): boolean {
  const token = /^#playground=(\w+)$/.exec(location.hash)?.[1];
  if (token === undefined) return false;
  sessionStorage.setItem(tokenName, token);
  history.replaceState(null, '', '#cluster');
  return true;
}

/** The nodes as the playground left them, and what was written and found again. */
export interface PlaygroundState {
  readonly nodes: readonly { readonly id: string; readonly state: PlayState; readonly url: string }[];
  readonly count: {
    readonly isWriting: boolean;
    readonly written: number;
    readonly longestWaitMs: number;
    readonly check?: { readonly at: string; readonly written: number; readonly found: number };
    readonly problem?: string;
  };
}

type PlayState = 'starting' | 'running' | 'paused' | 'cut off' | 'stopped';

function call(path = '', init: RequestInit = {}): Promise<PlaygroundState> {
  return ask(`/playground${path}`, {
    ...init,
    headers: { 'x-playground-token': sessionStorage.getItem(tokenName) ?? '' },
  });
}

/** What the page can do to the nodes. */
export interface Playground extends PlaygroundState {
  readonly act: (path: string) => void;
  readonly error: EngramError | undefined;
}

/** Undefined on the page of an ordinary node. */
export function usePlayground(): Playground | undefined {
  const isHere = sessionStorage.getItem(tokenName) !== null;
  const { answer, error } = useLoaded(
    ['playground'],
    async (signal) => (isHere ? call('', { signal }) : undefined),
    isHere ? everyMs : Infinity,
  );
  const [refusal, setRefusal] = useState<EngramError>();
  const act = (path: string): void => {
    setRefusal(undefined);
    call(path, { method: 'POST' }).then(
      () => reload('playground'),
      (problem: unknown) => setRefusal(errorOf(problem)),
    );
  };
  const shown = refusal ?? error;
  if (!isHere || (!answer && !shown)) return undefined;
  return { ...(answer ?? { nodes: [], count: { isWriting: false, written: 0, longestWaitMs: 0 } }), act, error: shown };
}

/** Breaks a node, or heals it. */
export function Buttons({ playground: { nodes, act }, id }: { readonly playground: Playground; readonly id: string }) {
  const node = nodes.find((known) => known.id === id);
  if (node === undefined) return null;
  const { state, url } = node;
  if (state === 'starting') return <p class="soft">It starts again.</p>;
  return (
    <p class="actions">
      {state === 'running' ? (
        <>
          <Act id={id} label="Stop" onClick={() => act(`/nodes/${id}/stop`)} />
          <Act id={id} label="Pause" onClick={() => act(`/nodes/${id}/pause`)} />
          <Act id={id} label="Cut off" onClick={() => act(`/nodes/${id}/cut-off`)} />
        </>
      ) : (
        <>
          <Act id={id} label="Heal" onClick={() => act(`/nodes/${id}/heal`)} />
          <span class="bad">{done[state]}</span>
          {state === 'cut off' && (
            <a href={`${url}/#cluster`} target="_blank" rel="noreferrer">
              What it sees
            </a>
          )}
        </>
      )}
    </p>
  );
}

const done = {
  stopped: 'Its process has ended.',
  paused: 'Its process stands still.',
  'cut off': 'It reaches no other node.',
} as const;

function Act({ id, label, onClick }: { readonly id: string; readonly label: string; readonly onClick: () => void }) {
  return (
    <Button class={label === 'Heal' ? 'primary' : ''} aria-label={`${label} ${id}`} onClick={onClick}>
      {label}
    </Button>
  );
}

/** What was written and found again. */
export function Counter({ playground: { count, act, error } }: { readonly playground: Playground }) {
  const { isWriting, check, longestWaitMs, problem } = count;
  // All three are of the same moment, although more may have been written since.
  const missing = check && check.written - check.found;
  return (
    <section class="counter" aria-label="What gets lost">
      <dl>
        <Figure name="written" value={check?.written} />
        <Figure name="found again" value={check?.found} />
        <Figure name="missing" value={missing} isBad={missing !== undefined && missing > 0} />
      </dl>
      <p class="soft">
        {check === undefined && !isWriting ? (
          'Write memories, break nodes meanwhile, and see whether one gets lost.'
        ) : (
          <>
            {check && `All that was acknowledged was read again at ${new Date(check.at).toLocaleTimeString('en-GB')}. `}
            Longest wait for an acknowledgement: {(longestWaitMs / 1_000).toFixed(1)} s.
          </>
        )}
        {problem !== undefined && ` ${sentence(problem)}`}
      </p>
      <Button class={isWriting ? '' : 'primary'} onClick={() => act(`/writer/${isWriting ? 'stop' : 'start'}`)}>
        {isWriting ? 'Stop writing' : 'Write memories'}
      </Button>
      <Problem error={error} />
    </section>
  );
}

function Figure({
  name,
  value,
  isBad = false,
}: {
  readonly name: string;
  readonly value: number | undefined;
  readonly isBad?: boolean;
}) {
  return (
    <div class={isBad ? 'bad' : ''}>
      <dt>{name}</dt>
      <dd>{value?.toLocaleString('en') ?? '–'}</dd>
    </div>
  );
}
