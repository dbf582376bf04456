/**
 * Names of release af5a3e8, which called a generation an epoch.
 *
 * In results the old names are not enumerable, so JSON, spreads and comparisons do not see them. In arguments an old
 * name takes precedence, because `{ ...claim, epoch }` and `{ ...swimPresets.lan, contactMs }` contain both names.
 */
import { generationMax, type Address } from './membership/member.js';

/** @deprecated Use `generationMax`. */
export const epochMax = generationMax;

/** @deprecated Use `IdConflict`. */
export interface Namesake {
  readonly address: Address;
  readonly epoch: number;
}

/** The old name of `generation`, in a result. */
export interface HasEpoch {
  /** @deprecated Use `generation`. */
  readonly epoch: number;
}

/** An argument that has `epoch` in place of `generation`. */
export type ByEpoch<T> = Omit<T, 'generation' | 'epoch'> & HasEpoch;

/** Adds a property that is not enumerable. */
export function withOldName<T extends object, Name extends string, Value>(
  target: T,
  name: Name,
  value: Value,
): T & Readonly<Record<Name, Value>> {
  return Object.defineProperty(target, name, { value }) as T & Readonly<Record<Name, Value>>;
}

export function withEpoch<T extends { readonly generation: number }>(target: T): T & HasEpoch {
  return withOldName(target, 'epoch', target.generation);
}

/** Returns the argument with `generation`, whichever name the caller used. */
export function withGeneration<T extends { readonly generation: number }>(given: T | ByEpoch<T>): T {
  const { epoch } = given as Partial<HasEpoch>;
  return (epoch === undefined ? given : { ...given, generation: epoch }) as T;
}
