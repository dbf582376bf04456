/** One memory in the list, with what can be done to it. */
import type { Memory } from '@engram/client';
import { pinnedTag } from '@engram/memory/internal/choices';
import { expiryOf } from '@engram/memory/internal/core';
import { useAction } from './actions.js';
import { choose } from './address.js';
import { Button, LinkButton, Moment, Problem } from './common.js';
import { Content } from './content.js';
import { Correct } from './correct.js';
import { openDialog } from './dialog.js';
import type { Entry } from './finding.js';
import { placeOf } from './focus.js';
import { Forget } from './forget.js';
import { EarlierVersions, Metadata, Origin } from './origin.js';
import { isOverdue, togglePin } from './pins.js';
import { labelOf, projectOf, type Project } from './projects.js';
import { Section } from './section.js';
import { Why } from './why.js';

export function Hit({
  entry: { memory, score, parts, matched, context },
  neighbour,
  projects,
}: {
  readonly entry: Entry;
  readonly neighbour: Memory | undefined;
  readonly projects: readonly Project[];
}) {
  const project = projectOf(memory);
  const isPinned = memory.tags.includes(pinnedTag);
  const expiresMs = isPinned ? undefined : expiryOf(memory);
  const pin = useAction(async () => ({
    text: isPinned ? 'Unpinned.' : 'Pinned.',
    memory: { space: memory.space, id: await togglePin(memory) },
  }));
  return (
    <li id={placeOf(memory)} class={context && 'context'} tabIndex={-1}>
      {context && <p class="note">Context: shares nothing with your search, but is from the same time as a match</p>}
      <Content memory={memory} words={matched?.words ?? []} />
      <Metadata memory={memory} />
      {score !== undefined && parts && <Why score={score} parts={parts} />}
      <div class="about">
        {project && (
          <Button
            class="chip project"
            aria-label={`Only the project ${labelOf(project, projects)}`}
            onClick={() => choose({ project: project.id })}
          >
            {labelOf(project, projects)}
          </Button>
        )}
        <span>{memory.space}</span>
        <Moment ms={memory.whenMs} />
        {expiresMs !== undefined && (
          <span>
            expires <Moment ms={expiresMs} />
          </span>
        )}
        <Origin memory={memory} />
        {memory.tags.map((tag) => (
          <Button key={tag} class="chip" aria-label={`Only the tag ${tag}`} onClick={() => choose({ tag })}>
            {matched?.tags.includes(tag) ? <mark>{tag}</mark> : tag}
          </Button>
        ))}
        <span class="tools">
          {/* Unpin would forget it without asking. */}
          {isPinned && isOverdue(memory) ? (
            <span>Kept past its expiry</span>
          ) : (
            <LinkButton aria-disabled={pin.isBusy} onClick={pin.run}>
              {isPinned ? 'Unpin' : 'Pin'}
            </LinkButton>
          )}
          <LinkButton onClick={() => openDialog(<Correct memory={memory} />)}>Correct</LinkButton>
          <LinkButton onClick={() => openDialog(<Forget memory={memory} neighbour={neighbour} />)}>Forget</LinkButton>
        </span>
      </div>
      <Problem error={pin.error} />
      <Section memory={memory} />
      <EarlierVersions memory={memory} />
    </li>
  );
}
