/** Delete a space, or forget those of its memories that have a tag. Both count first, and ask. */
import { optOutsIn } from '@engram/agents/opt-outs';
import { useState } from 'preact/hooks';
import { useAction } from './actions.js';
import { choose } from './address.js';
import { counted, LinkButton, memories, Shown } from './common.js';
import { closeDialog, openDialog, Question } from './dialog.js';
import { earlierVersionsWithout } from './forgetting.js';
import { useLoaded } from './loading.js';
import { memory as node } from './node.js';

export function Erase({ space, tag }: { readonly space: string; readonly tag: string }) {
  return tag === '' ? (
    <LinkButton onClick={() => openDialog(<DeleteSpace space={space} />)}>Delete this space</LinkButton>
  ) : (
    <LinkButton onClick={() => openDialog(<ForgetTag space={space} tag={tag} />)}>Forget all with this tag</LinkButton>
  );
}

function DeleteSpace({ space }: { readonly space: string }) {
  const going = useLoaded(['going', space], async () => {
    const { memories: total } = await node.deleteSpace(space, { dryRun: true });
    const optOuts = await optOutsIn((_space, after, limit) => node.list({ space, after, limit }), space);
    return { total, optOuts: optOuts.length };
  });
  const action = useAction(async () => {
    await node.deleteSpace(space);
    choose({ space: '' });
    return { text: `Deleted ${space}.` };
  }, closeDialog);
  return (
    <Question title={`Delete ${space} forever?`} yes="Delete it" no="Cancel" isReady={!!going.answer} action={action}>
      <Shown loaded={going}>
        {({ total, optOuts }) => (
          <p>
            It has {memories(total)}, counting earlier versions.
            {optOuts > 0 && ` The opt-out of ${counted(optOuts, 'project')} goes too.`}
          </p>
        )}
      </Shown>
    </Question>
  );
}

function ForgetTag({ space, tag }: { readonly space: string; readonly tag: string }) {
  const [forgotten, setForgotten] = useState(0);
  const going = useLoaded(['going', space, { tag }], async (signal) => {
    const { matched } = await node.forgetMatching({ tag }, { space, signal });
    return { matched, earlier: await earlierVersionsWithout(tag, space, signal) };
  });
  const action = useAction(async () => {
    for (const id of going.answer!.earlier) await node.forget(id, { space });
    const onProgress = (sums: { readonly forgotten: number }): void => setForgotten(sums.forgotten);
    const result = await node.forgetMatching({ tag }, { space, confirm: true, onProgress });
    choose({ tag: '' });
    const away = result.missingNodes.join(', ');
    const unseen = away && ` What only ${away} may have was not seen: repeat this when all nodes are back.`;
    return { text: `Forgot ${memories(result.forgotten)}.${unseen}` };
  }, closeDialog);
  const title = `Forget all with the tag ${tag} forever?`;
  return (
    <Question title={title} yes="Forget them" no="Cancel" isReady={!!going.answer} action={action}>
      <Shown loaded={going}>
        {({ matched, earlier }) => (
          <>
            <p>
              This takes {memories(matched)} of {space}
              {earlier.length > 0 && `, and ${counted(earlier.length, 'earlier version')} without the tag`}.
            </p>
            {action.isBusy && <progress aria-label="Forgetting" max={matched} value={forgotten} />}
          </>
        )}
      </Shown>
    </Question>
  );
}
