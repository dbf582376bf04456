/** Asks whether to forget a memory, and shows what goes with it. */
import type { Memory } from '@engram/client';
import { shorten } from '@engram/kernel/internal/core';
import { useAction } from './actions.js';
import { counted, Shown } from './common.js';
import { closeDialog, Question } from './dialog.js';
import { forget, goingWith, type Going } from './forgetting.js';
import { useLoaded } from './loading.js';

const quotedCharacters = 200;

/** @param neighbour Gets the focus afterwards. */
export function Forget({ memory, neighbour }: { readonly memory: Memory; readonly neighbour: Memory | undefined }) {
  const going = useLoaded(['going', memory.space, memory.id], () => goingWith(memory));
  const action = useAction(async () => {
    await forget(memory, going.answer!);
    return { text: 'Forgotten.', ...(neighbour && { memory: neighbour }) };
  }, closeDialog);
  return (
    <Question
      title="Forget this memory forever?"
      yes="Forget it"
      no="Keep it"
      isReady={going.answer !== undefined}
      action={action}
    >
      <blockquote>{shorten(memory.content, quotedCharacters)}</blockquote>
      <Shown loaded={going}>{(answer) => <Others {...answer} />}</Shown>
    </Question>
  );
}

function Others({ versions, spared, exchanges }: Going) {
  const texts = new Set(versions.toReversed().map(({ content }) => shorten(content, quotedCharacters)));
  return (
    <>
      {versions.length > 0 && <p>It goes with {counted(versions.length, 'other version')}:</p>}
      {[...texts].map((text) => (
        <blockquote key={text} class="soft">
          {text}
        </blockquote>
      ))}
      {exchanges > 0 && <p>It goes with {counted(exchanges, 'chat exchange')} that stored it.</p>}
      {spared.length > 0 && (
        <p>Another project or person keeps {counted(spared.length, 'earlier version')}, which may count again.</p>
      )}
    </>
  );
}
