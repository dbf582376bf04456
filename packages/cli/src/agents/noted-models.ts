/** The models that agents have named for a data directory, and their settings. Otherwise they would depend on who starts the node. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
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

export function writeNote<Name extends keyof Notes>(
  dataDirectory: string,
  name: Name,
  note: Notes[Name],
): Promise<void> {
  return writeFile(fileOf(dataDirectory, name), JSON.stringify(note), { mode: 0o600 });
}

/** For each role the model that is named, or else the one that was noted. */
export function merged(named: ModelNames, noted: ModelNames): ModelNames {
  const models = modelRoles.map((role) => [role, named[role] ?? noted[role]] as const);
  return Object.fromEntries(models.filter(([, model]) => model && model !== noModel));
}

function fileOf(dataDirectory: string, name: keyof Notes): string {
  return join(dataDirectory, `agents.${name}`);
}
