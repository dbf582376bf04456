/** Adds to the records of a file what the import records of their origin, and says what effects their fields have. */
import { pinnedTag } from '@engram/memory/internal/choices';
import { originKeys } from '@engram/agents/origins';
import { placeMetadata } from '@engram/agents/projects/place-marks';
import { idEffect, lastingEffectsOf, spaceEffect } from './effects.js';
import { failure, isObject, keyIn, remark, type Draft, type Entry, type Fields } from './entries.js';
import { inLocalZone, timesIn } from './draft-times.js';
import { RepeatedRecords } from './repeated-records.js';
import type { ImportForm } from './options.js';

/**
 * @param marks See `marksOfPlace`.
 * @param space Where every memory goes, whatever it says.
 */
export async function* announced(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  marks: readonly string[],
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
    if (isPinnedAndExpiring(fields)) {
      yield failure(
        place,
        `has a time of expiry and the tag ${pinnedTag}, with which it would never expire; remove one`,
      );
      continue;
    }
    for (const effect of lastingEffectsOf(fields)) yield remark(effect, place);
    if (!isDerived) yield remark(idEffect, place);
    if (ownSpace !== undefined) yield remark(spaceEffect, place);
    const hasHashAsId = isDerived && keyIn(fields) === undefined;
    const draft = hasHashAsId ? yield* repeated.distinct(entry, ownSpace) : entry;
    yield withOrigin(inLocalZone(draft), marks);
  }
}

function isPinnedAndExpiring(fields: Fields): boolean {
  const { tags } = fields;
  return Array.isArray(tags) && tags.includes(pinnedTag) && timesIn(fields).expires !== undefined;
}

function withOrigin(draft: Draft, marks: readonly string[]): Draft {
  const { fields, labels = [] } = draft;
  const { tags, metadata = {} } = fields;
  if (!isObject(metadata)) return draft;
  const added = { ...placeMetadata(marks, tags, metadata), ...(labels.length > 0 && { [originKeys.labels]: labels }) };
  if (Object.keys(added).length === 0) return draft;
  return { ...draft, fields: { ...fields, metadata: { ...metadata, ...added } }, bareFields: fields };
}
