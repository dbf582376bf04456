/** Stores a new version of a memory. What the user does not change stays as it is. */
import type { Memory } from '@engram/client';
import { formatIn, localZone } from '@engram/common/zones';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { expiryOf } from '@engram/memory/internal/core';
import { useState } from 'preact/hooks';
import { useAction } from './actions.js';
import { Field, Form } from './common.js';
import { closeDialog, Dialog } from './dialog.js';
import { mistake } from './errors.js';
import { placeOf } from './focus.js';
import { useLoaded } from './loading.js';
import { fitsField, tagsIn } from './tags.js';
import { correct, withVector, type Changes } from './versions.js';

type Fields = Readonly<Record<'content' | 'tags' | 'when' | 'expires' | 'source' | 'confidence', string>>;

/** By the place of a memory, what was typed. Like the draft of a new memory, it outlasts Escape, and ends with Cancel. */
const drafts = new Map<string, Fields>();

export function Correct({ memory }: { readonly memory: Memory }) {
  const { space, id } = memory;
  const place = placeOf(memory);
  const [isResumed] = useState(drafts.has(place));
  const [fields, setFields] = useState(drafts.get(place) ?? fieldsOf(memory));
  const discard = (): void => {
    drafts.delete(place);
    closeDialog();
  };
  const [keepsVector, setKeepsVector] = useState(false);
  const hasVector = useLoaded(['vector', space, id], async () => 'embedding' in (await withVector(space, id))).answer;
  const action = useAction(async () => {
    const changes = { ...changesOf(memory, fields), keepsVector };
    return { text: 'Corrected.', memory: { space, id: await correct(memory, changes) } };
  }, discard);
  const bound = (name: keyof Fields) => ({
    value: fields[name],
    onText(text: string) {
      drafts.set(place, { ...(drafts.get(place) ?? fields), [name]: text });
      setFields(drafts.get(place)!);
    },
  });
  return (
    <Dialog title="Correct the memory" isBusy={action.isBusy}>
      <Form
        label="Correction"
        action={action}
        submit="Store the correction"
        onCancel={() => action.isBusy || discard()}
      >
        <label class="wide">
          What is right?
          <textarea
            rows={4}
            autofocus
            value={fields.content}
            onInput={(event) => bound('content').onText(event.currentTarget.value)}
          />
        </label>
        <Field label="Tags" note="with commas between them" {...bound('tags')} />
        <Field label="Source" {...bound('source')} />
        <Field label="Date" type="datetime-local" required {...bound('when')} />
        <Field label="Expires" note="never, if empty" type="datetime-local" {...bound('expires')} />
        <Field
          label="Confidence"
          note="0 to 1"
          type="number"
          min={0}
          max={1}
          step="any"
          required
          {...bound('confidence')}
        />
        <div class="wide notes" aria-live="polite">
          {isResumed && <p>It has the changes that you typed before. Cancel discards them.</p>}
          {consequencesOf(memory, fields).map((text) => (
            <p key={text}>{text}</p>
          ))}
          {hasVector && hasNewText(memory, fields) && (
            <>
              <p>
                Its vector is of the old text. Without it, only a node that runs a model finds the memory by meaning.
              </p>
              <label class="check">
                <input type="checkbox" checked={keepsVector} onChange={() => setKeepsVector(!keepsVector)} />
                Keep the vector
              </label>
            </>
          )}
        </div>
      </Form>
    </Dialog>
  );
}

function fieldsOf(memory: Memory): Fields {
  const source = memory.metadata?.[metadataKeys.source];
  const expiresMs = expiryOf(memory);
  return {
    content: memory.content,
    tags: memory.tags.filter((tag) => tag !== pinnedTag && fitsField(tag)).join(', '),
    when: localMinute(memory.whenMs),
    expires: expiresMs === undefined ? '' : localMinute(expiresMs),
    source: typeof source === 'string' ? source : '',
    confidence: String(memory.confidence),
  };
}

const localMinute = (ms: number): string => formatIn(localZone, ms).slice(0, '2026-01-01T00:00'.length);

const hasNewText = ({ content }: Memory, fields: Fields): boolean => fields.content.trim() !== content.trim();

/** A field shows less than the memory has, such as a time without its seconds. So only those that differ count. */
function changesOf(memory: Memory, fields: Fields): Changes {
  const before = fieldsOf(memory);
  const differs = (name: keyof Fields): boolean => fields[name] !== before[name];
  if (fields.content.trim() === '') throw mistake('The text is empty.', 'To remove the memory, use Forget.');
  if (differs('expires') && Date.parse(fields.expires) <= Date.now())
    throw mistake('The expiry has passed.', 'Choose a later one, or leave it empty.');
  const changes = {
    ...(hasNewText(memory, fields) && { content: fields.content.trim() }),
    ...(differs('tags') && { tags: [...tagsIn(fields.tags), ...memory.tags.filter((tag) => !fitsField(tag))] }),
    ...(differs('when') && { whenMs: Date.parse(fields.when) }),
    ...(differs('expires') && { expiresAt: fields.expires && new Date(fields.expires).toISOString() }),
    ...(differs('source') && { source: fields.source.trim() }),
    ...(differs('confidence') && { confidence: Number(fields.confidence) }),
  };
  if (Object.keys(changes).length === 0) throw mistake('Nothing is changed yet.');
  return changes;
}

/** What the correction does not keep, and what would surprise its writer later. */
function consequencesOf(memory: Memory, fields: Fields): string[] {
  const { [metadataKeys.writtenBy]: author, [metadataKeys.key]: key } = memory.metadata ?? {};
  const isPinned = memory.tags.includes(pinnedTag);
  const isSooner =
    fields.expires !== fieldsOf(memory).expires && Date.parse(fields.expires) < (expiryOf(memory) ?? Infinity);
  return [
    ...memory.tags.map((tag) => !fitsField(tag) && `It keeps the tag “${tag}”, which the field cannot show.`),
    typeof author === 'string' && hasNewText(memory, fields) && `The new text does not keep the author, ${author}.`,
    key !== undefined && 'A key has one memory, so the present version is forgotten.',
    isPinned && fields.expires !== '' && 'It does not expire while it is pinned.',
    isSooner && !isPinned && key === undefined && 'When the correction expires, the present version counts again.',
  ].filter((text) => text !== false);
}
