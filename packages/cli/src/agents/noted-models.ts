/** The models that agents have named for a data directory, and their settings. Otherwise they would depend on who starts the node. */
import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removePath, replaceFile } from '@engram/kernel/internal/node';
import { modelRoles, noModel, type ModelNames } from '@engram/api/models/model-names';

/** The variables of the configuration that an agent may give to the node. Others may be meant for another node. */
export const settingNames = ['ENGRAM_MEMORY_RERANKER_HITS', 'ENGRAM_MEMORY_RERANKER_TIMEOUT_MS'] as const;
export type Settings = { readonly [Name in (typeof settingNames)[number]]?: string | undefined };

interface Notes {
  readonly models: ModelNames;
  readonly settings: Settings;
}

const keys = { models: modelRoles, settings: settingNames } as const;

/** Only known keys with a text are read. A missing or damaged note is empty. */
export async function readNote<Name extends keyof Notes>(dataDirectory: string, name: Name): Promise<Notes[Name]> {
  try {
    const noted = JSON.parse(await readFile(fileOf(dataDirectory, name), 'utf8')) as Record<string, unknown>;
    return Object.fromEntries(keys[name].flatMap((key) => (typeof noted[key] === 'string' ? [[key, noted[key]]] : [])));
  } catch {
    return {};
  }
}

/** A note that has not changed needs no room on the disk. After a failure, the old note is whole. */
export async function writeNote<Name extends keyof Notes>(
  dataDirectory: string,
  name: Name,
  note: Notes[Name],
): Promise<void> {
  const textOf = (values: object): string => JSON.stringify(values, [...keys[name]]);
  if (textOf(note) === textOf(await readNote(dataDirectory, name))) return;
  const file = fileOf(dataDirectory, name);
  // Several agents may write at the same time.
  const draft = `${file}.${randomUUID()}`;
  try {
    await writeFile(draft, textOf(note), { mode: 0o600, flush: true });
    await replaceFile(draft, file);
  } finally {
    await removePath(draft, { force: true });
  }
}

/** For each role the model that is named, or else the one that was noted. */
export function merged(named: ModelNames, noted: ModelNames): ModelNames {
  const models = modelRoles.map((role) => [role, named[role] ?? noted[role]] as const);
  return Object.fromEntries(models.filter(([, model]) => model && model !== noModel));
}

function fileOf(dataDirectory: string, name: keyof Notes): string {
  return join(dataDirectory, `agents.${name}`);
}
