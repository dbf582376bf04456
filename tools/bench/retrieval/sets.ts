/** Reads retrieval sets: memories, and questions with the ids of the memories that answer them. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Random } from '@engram/kernel';
import { z } from 'zod';
import { namesIn } from '../../workspace/checkout.mjs';

export interface SetMemory {
  readonly id: string;
  readonly content: string;
  readonly whenMs: number;
}

export interface SetQuestion {
  readonly text: string;
  /** Ids of memories in the question's space; at least one, and none twice. */
  readonly evidence: readonly string[];
  readonly space: string;
}

export interface RetrievalSet {
  readonly name: string;
  /** ISO 639-1. Only the peers are told. */
  readonly language: string;
  /** The memories of each space, in the order in which they are stored. A set that names no spaces has one, `''`. */
  readonly spaces: ReadonlyMap<string, readonly SetMemory[]>;
  /** In the order of the file. */
  readonly questions: readonly SetQuestion[];
}

const FIRST_MS = Date.UTC(2024, 0, 1);
const STEP_MS = 60_000;

const text = z.string().min(1);
const setFile = z.object({
  language: z
    .string()
    .regex(/^[a-z]{2}$/, 'expected a code of two letters, such as "de"')
    .optional(),
  memories: z
    .array(
      z.object({ id: text, content: text, space: text.optional(), when: z.iso.datetime({ offset: true }).optional() }),
    )
    .min(1),
  questions: z.array(z.object({ q: text, evidence: z.array(text).min(1), space: text.optional() })).min(1),
});

/** The sets of a folder, one per JSON file: all of them, or those with these names. */
export function readSets(
  directory: string,
  { names, shuffle = false }: { readonly names?: readonly string[] | undefined; readonly shuffle?: boolean } = {},
): RetrievalSet[] {
  const present = namingPath(directory, () => namesIn(directory))
    .filter((file) => file.endsWith('.json'))
    .map((file) => basename(file, '.json'))
    .sort();
  if (present.length === 0) throw new Error(`${directory} has no .json files`);
  const missing = names?.find((name) => !present.includes(name));
  if (missing !== undefined) throw new Error(`${directory} has no set "${missing}", only ${present.join(', ')}`);
  return present
    .filter((name) => names?.includes(name) ?? true)
    .map((name) => {
      const file = join(directory, `${name}.json`);
      return namingPath(file, () => parseSet(name, JSON.parse(readFileSync(file, 'utf8')), shuffle));
    });
}

/** @param shuffle stores the memories in a random order that is the same in every run. A `when` stays with its memory. */
export function parseSet(name: string, json: unknown, shuffle = false): RetrievalSet {
  const parsed = setFile.safeParse(json);
  if (!parsed.success) {
    const { path, message } = parsed.error.issues[0]!;
    throw new Error(`${z.core.toDotPath(path) || 'the top level'}: ${message}`);
  }
  const { memories, questions, language = /-([a-z]{2})$/.exec(name)?.[1] ?? 'en' } = parsed.data;

  const ids = new Map<string, Set<string>>();
  for (const [at, { id, space = '' }] of memories.entries()) {
    const known = ids.get(space) ?? new Set();
    if (known.has(id)) throw new Error(`memories[${at}].id: an earlier memory${inSpace(space)} is "${id}" too`);
    ids.set(space, known.add(id));
  }
  for (const [at, { evidence, space = '' }] of questions.entries()) {
    const known = ids.get(space);
    if (known === undefined)
      throw new Error(`questions[${at}].space: expected one of ${JSON.stringify([...ids.keys()])}`);
    const lost = evidence.findIndex((id) => !known.has(id));
    if (lost !== -1)
      throw new Error(`questions[${at}].evidence[${lost}]: no memory${inSpace(space)} is "${evidence[lost]}"`);
  }

  const spaces = new Map<string, SetMemory[]>([...ids.keys()].map((space) => [space, []]));
  for (const { id, content, space = '', when } of shuffle ? Random.fromSeed(name).shuffle(memories) : memories) {
    const stored = spaces.get(space)!;
    stored.push({ id, content, whenMs: when === undefined ? FIRST_MS + stored.length * STEP_MS : Date.parse(when) });
  }
  return {
    name,
    language,
    spaces,
    questions: questions.map(({ q, evidence, space = '' }) => ({ text: q, evidence: [...new Set(evidence)], space })),
  };
}

const inSpace = (space: string): string => (space === '' ? '' : ` of the space "${space}"`);

function namingPath<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    throw new Error(`${path}: ${(cause as Error).message}`, { cause });
  }
}
