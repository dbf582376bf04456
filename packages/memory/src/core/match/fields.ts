/**
 * How the index spells what filters see of metadata. A key has no `=`, so the first one ends it, and the next character says what
 * follows. A filter by `metadata` asks only for values.
 */
import { mix32 } from '@engram/kernel/internal/core';

export const valueField = (key: string, text: string): string => `${key}=:${text}`;

/** For a member of an array. */
export const memberField = (key: string, text: string): string => `${key}=[${text}`;

/** Texts that a filter seeks under a key. */
export interface SoughtValues {
  readonly key: string;
  readonly texts: readonly string[];
  readonly seesMembers: boolean;
}

export function soughtFields({ key, texts, seesMembers }: SoughtValues): string[] {
  const values = texts.map((text) => valueField(key, text));
  return seesMembers ? values.concat(texts.map((text) => memberField(key, text))) : values;
}

/** How a field with many values begins. `packs.ts` has the kinds. */
export const packLabel = (key: string, kind: string): string => `${key}=#${kind}`;

/** The label of a pack. A kind is one character. */
export const labelIn = (pack: string): string => pack.slice(0, pack.indexOf('=') + 3);

/** Marks a memory that has packs under this key, so that filters need not look at other memories. */
export const packMark = (key: string): string => `${key}=?`;

export const isPack = (field: string): boolean => field[field.indexOf('=') + 1] === '#';

export const keyIn = (field: string): string => field.slice(0, field.indexOf('='));

/** The value or member in a field. Empty for a mark. */
export const textIn = (field: string): string => field.slice(field.indexOf('=') + 2);

/** Of a key or a label. */
export function hashOfName(name: string): number {
  let hash = 0;
  for (let at = 0; at < name.length; at++) hash = mix32(hash ^ name.charCodeAt(at));
  return hash;
}
