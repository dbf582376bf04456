/** Adds to the records of a file what the import records of their origin, and says what effects their fields have. */
import { originKeys } from '@engram/agents/origins';
import { placeMetadata } from '@engram/agents/projects/place-marks';
import { idEffect, lastingEffectsOf, spaceEffect } from './effects.js';
import { isObject, keyIn, remark, type Draft, type Entry } from './entries.js';
import { inLocalZone } from './draft-times.js';
import { RepeatedRecords } from './repeated-records.js';
import { withoutData } from './machine-data.js';
import type { ImportForm } from './options.js';
import { isSessionTag, withoutEffects } from './tags.js';

export interface Origin {
  /** See `marksOfPlace`. */
  readonly marks: readonly string[];
  /** See `originKeys.file`. */
  readonly file: string | undefined;
}

/** @param space Where every memory goes, whatever it says. */
export async function* announced(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  origin: Origin,
  space: string | undefined,
  form: ImportForm,
): AsyncGenerator<Entry> {
  const repeated = new RepeatedRecords(form === 'csv' || form === 'engram');
  for await (const entry of entries) {
    // An export is Engram's own, and is restored as it was.
    if (entry.kind !== 'draft' || entry.storedAt !== undefined) {
      yield entry;
      continue;
    }
    const { place, fields, isDerived } = entry;
    const ownSpace = space === undefined ? fields['memory_space'] : undefined;
    const hasHashAsId = isDerived && keyIn(fields) === undefined;
    // Ids are stored data, so they are made of a record as it is written.
    const distinct = hasHashAsId ? yield* repeated.distinct(entry, ownSpace) : entry;
    const draft = yield* withReadableText(yield* withoutSessionTags(distinct));
    for (const effect of lastingEffectsOf(draft.fields)) yield remark(effect, place);
    if (!isDerived) yield remark(idEffect, place);
    if (ownSpace !== undefined && entry.user === undefined) yield remark(spaceEffect, place);
    yield withOrigin(inLocalZone(draft), { ...origin, file: hasHashAsId ? origin.file : undefined });
  }
}

function* withoutSessionTags(draft: Draft): Generator<Entry, Draft> {
  const { place, fields, labels = [], released } = draft;
  const all: string[] = Array.isArray(fields['tags']) ? fields['tags'] : [];
  if (!all.some(isSessionTag)) return draft;
  const { tags, labels: withheld } = yield* withoutEffects(
    place,
    all,
    all.filter((tag) => !isSessionTag(tag)),
  );
  return {
    ...draft,
    fields: { ...fields, tags },
    labels: [...labels, ...withheld],
    released: { tags: all, ...released },
  };
}

function* withReadableText(draft: Draft): Generator<Entry, Draft> {
  const { place, fields, isRequest, released } = draft;
  const { content } = fields;
  if (isRequest === true || typeof content !== 'string') return draft;
  const readable = yield* withoutData(place, content);
  if (readable === content) return draft;
  return { ...draft, fields: { ...fields, content: readable }, released: { content, ...released } };
}

function withOrigin(draft: Draft, { marks, file }: Origin): Draft {
  const { fields, labels = [] } = draft;
  const { tags, metadata = {} } = fields;
  if (!isObject(metadata)) return draft;
  const added = {
    ...placeMetadata(marks, tags, metadata),
    ...(labels.length > 0 && { [originKeys.labels]: labels }),
    ...(file !== undefined && { [originKeys.file]: file }),
  };
  if (Object.keys(added).length === 0) return draft;
  return { ...draft, fields: { ...fields, metadata: { ...metadata, ...added } }, bareFields: fields };
}
