/** Records in Engram's own format: the body of a store request, or a line of `engram export`. */
import { isObject, type Draft, type Fields } from './entries.js';
import { literalIdOf, recordIdOf } from './ids.js';

/** @param rounded The record as `JSON.parse` reads it, which is what its literal id is made of. */
export function readEngram(place: string, record: Fields, rounded: Fields): Draft {
  const { id, ...fields } = withoutServerFields(record);
  const storedAt = record['stored_at'];
  const draft = { kind: 'draft', place, fields, ...(typeof storedAt === 'string' && { storedAt }) } as const;
  if (id !== undefined && id !== null) return { ...draft, id, isDerived: false };
  const literal = withoutServerFields(rounded);
  const hasOneSpelling = Object.keys(literal).every((key) => key === 'content' || key === 'memory_space');
  return {
    ...draft,
    id: recordIdOf(fields),
    isDerived: true,
    ...(!hasOneSpelling && { literalId: literalIdOf(literal) }),
  };
}

export function isEngramRecord(value: unknown): boolean {
  return isObject(value) && 'content' in value;
}

/** An export has fields that the server adds to a memory. The server sets them again. */
function withoutServerFields({
  stored_at: _at,
  durability: _durability,
  superseded: _mark,
  partial: _partial,
  ...fields
}: Fields): Fields {
  return fields;
}
