/** Delete a space, or forget those of its memories that have a tag. Both count first, and ask. */
import { useState } from 'preact/hooks';
import { optOutsIn } from '@engram/agents/opt-outs';
import { Button, counted, focused, LinkButton, Problem } from './common.js';
import { memory as node } from './node.js';
import { errorOf } from './state.js';

type Step =
  | { readonly kind: 'rest' | 'counting' }
  | { readonly kind: 'sure' | 'busy'; readonly total: number; readonly done: number };

export function Erase({
  space,
  tag,
  onErased,
}: {
  readonly space: string;
  readonly tag: string | undefined;
  readonly onErased: (news: string) => void;
}) {
  const [step, setStep] = useState<Step>({ kind: 'rest' });
  const [problem, setProblem] = useState<ReturnType<typeof errorOf>>();
  const [optOuts, setOptOuts] = useState(0);
  const attempt = (work: () => Promise<void>): void => {
    setProblem(undefined);
    work().catch((error: unknown) => (setProblem(errorOf(error)), setStep({ kind: 'rest' })));
  };
  const count = async (): Promise<void> => {
    setStep({ kind: 'counting' });
    const total =
      tag === undefined
        ? (await node.deleteSpace(space, { dryRun: true })).memories
        : (await node.forgetMatching({ tag }, { space })).matched;
    if (tag === undefined)
      setOptOuts((await optOutsIn((_space, after, limit) => node.list({ space, after, limit }), space)).length);
    setStep({ kind: 'sure', total, done: 0 });
  };
  const erase = async (total: number): Promise<void> => {
    const show = (done: number): void => setStep({ kind: 'busy', total, done });
    show(0);
    const news = tag === undefined ? await deleted(space) : await forgotten(space, tag, show);
    setStep({ kind: 'rest' });
    onErased(news);
  };
  return (
    <div class="erase">
      {step.kind === 'sure' ? (
        <>
          {tag === undefined
            ? `Delete ${space} and its ${memories(step.total)}${optOuts > 0 ? `, with the opt-out of ${counted(optOuts, 'project')},` : ''} forever?`
            : `Forget ${memories(step.total)} of ${space} with the tag ${tag} forever?`}
          <Button class="danger" onClick={() => attempt(() => erase(step.total))}>
            {tag === undefined ? 'Delete it' : 'Forget them'}
          </Button>
          {/* The harmless button gets the focus, so that a second Enter deletes nothing. */}
          <button type="button" class="link" ref={focused} onClick={() => setStep({ kind: 'rest' })}>
            Cancel
          </button>
        </>
      ) : step.kind === 'busy' ? (
        <progress aria-label="Removing memories" max={step.total} value={step.done} />
      ) : (
        <LinkButton disabled={step.kind === 'counting'} onClick={() => attempt(count)}>
          {tag === undefined ? 'Delete this space' : 'Forget all with this tag'}
        </LinkButton>
      )}
      <Problem error={problem} />
    </div>
  );
}

async function deleted(space: string): Promise<string> {
  await node.deleteSpace(space);
  return `Deleted ${space}.`;
}

async function forgotten(space: string, tag: string, show: (done: number) => void): Promise<string> {
  const done = await node.forgetMatching({ tag }, { space, confirm: true, onProgress: (sums) => show(sums.forgotten) });
  const away = done.missingNodes.join(', ');
  return `Forgot ${memories(done.forgotten)}.${away && ` What only ${away} may have was not seen: repeat this when all nodes are back.`}`;
}

const memories = (count: number): string => counted(count, 'memory', 'memories');
