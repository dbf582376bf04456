/** The models that agents have named for a data directory. Without this note, they would depend on which agent comes first. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { modelRoles, noModel, type ModelNames } from '../embedding/model-names.js';
import { version } from '../version.js';

/** What runs `engram`. */
export interface Program {
  /** Node.js, its options, and the script. */
  readonly command: readonly string[];
  /** Whether its installation has the package for models. npx installs it only for the clients that name a model. */
  readonly canRunModels: boolean;
}

export interface NotedModels {
  readonly models: ModelNames;
  /** The last program that could run them. */
  readonly runner?: { readonly command: readonly string[]; readonly version: string } | undefined;
}

/** The program that runs in this process. */
export function thisProgram(): Program {
  const command = [process.execPath, ...process.execArgv, process.argv[1]!];
  try {
    import.meta.resolve('@engram/embedder');
    return { command, canRunModels: true };
  } catch {
    return { command, canRunModels: false };
  }
}

export async function readNotedModels(dataDirectory: string): Promise<NotedModels> {
  try {
    const noted = JSON.parse(await readFile(fileIn(dataDirectory), 'utf8')) as NotedModels;
    return { ...noted, models: { ...noted.models } };
  } catch {
    return { models: {} };
  }
}

export function noteModels(dataDirectory: string, noted: NotedModels): Promise<void> {
  return writeFile(fileIn(dataDirectory), JSON.stringify(noted), { mode: 0o600 });
}

/** Variables of the configuration. They have a file of their own, because an agent notes them also if another one starts the node. */
export type Settings = Readonly<Record<string, string>>;

export function noteSettings(dataDirectory: string, settings: Settings): Promise<void> {
  return writeFile(join(dataDirectory, 'agents.settings'), JSON.stringify(settings), { mode: 0o600 });
}

export function readNotedSettings(dataDirectory: string): Promise<Settings> {
  return readFile(join(dataDirectory, 'agents.settings'), 'utf8')
    .then((text) => JSON.parse(text) as Settings)
    .catch(() => ({}));
}

/** How a node is started. */
export interface StartPlan {
  readonly command: readonly string[];
  readonly models: ModelNames;
  /** For the agents that come later. */
  readonly note: NotedModels;
}

/**
 * A program that cannot run the noted models starts the one that can. If that one is gone or of another version, the node has no models
 * this time.
 */
export function planStart(
  named: ModelNames,
  { models: before, runner }: NotedModels,
  { command, canRunModels }: Program,
): StartPlan {
  const models: ModelNames = Object.fromEntries(
    modelRoles.map((role) => [role, named[role] ?? before[role]]).filter(([, model]) => isModel(model)),
  );
  if (canRunModels) return { command, models, note: { models, runner: { command, version } } };
  const note = { models, runner };
  if (Object.keys(models).length === 0) return { command, models, note };
  if (runner?.version === version && [runner.command[0]!, runner.command.at(-1)!].every((file) => existsSync(file)))
    return { command: runner.command, models, note };
  // An agent that names a model itself learns from the node what is missing.
  return { command, models: modelRoles.some((role) => isModel(named[role])) ? models : {}, note };
}

function isModel(name: string | undefined): boolean {
  return Boolean(name) && name !== noModel;
}

function fileIn(dataDirectory: string): string {
  return join(dataDirectory, 'agents.models');
}
