/**
 * How the index spells what filters see of metadata. A key has no `=`, so the first one ends it, and the next character says what
 * follows. A filter by `metadata` asks only for values.
 */

export const valueField = (key: string, text: string): string => `${key}=:${text}`;

/** For a member of an array. */
export const memberField = (key: string, text: string): string => `${key}=[${text}`;

/** Marks a key whose array is too long for filters. */
export const unseenKeyField = (key: string): string => `${key}=?`;

/** Marks a memory with more keys than filters see. */
export const unseenKeysField = '=!';

export const keyIn = (field: string): string => field.slice(0, field.indexOf('='));

/** The value or member in a field. Empty for a mark. */
export const textIn = (field: string): string => field.slice(field.indexOf('=') + 2);
