import { mkdir } from 'node:fs/promises';
import type { Command } from 'commander';
import { knownModels, modelRoles, type ModelNames, type ModelRole } from '@engram/api/models/model-names';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';

interface FetchModelsOptions extends ModelNames {
  readonly dataDir: string;
}

export function fetchModelsCommand(program: Command, cli: Cli): void {
  withModelOptions(program.command('fetch-models'))
    .description('download and test local models, so that the node need not wait for them')
    .requiredOption('--data-dir <dir>', 'data directory of the node; it may be running')
    .action((options: FetchModelsOptions) => fetchModels(cli, options));
}

export function withModelOptions(command: Command): Command {
  return command
    .option('--embedder <model>', `find memories by their meaning too: ${choicesFor('embedder')}`)
    .option('--reranker <model>', `rerank the best hits: ${choicesFor('reranker')}`);
}

export function choicesFor(role: ModelRole): string {
  const onHub = role === 'embedder' ? ' OWNER/NAME on Hugging Face,' : '';
  return `${knownModels[role].join(', ')},${onHub} or a directory with a model`;
}

async function fetchModels(cli: Cli, { dataDir, ...names }: FetchModelsOptions): Promise<void> {
  const roles = modelRoles.filter((role) => names[role] !== undefined);
  if (roles.length === 0) throw new UsageError('no model is named', 'Add --embedder minilm, for example.');
  const { modelOptions, modelPackage } = await import('@engram/api/models');
  const { openEmbedder, openReranker } = await modelPackage(`--${roles[0]}`);
  // Agents refuse a data directory that others may change.
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  for (const role of roles) {
    const name = names[role]!;
    print(cli.stderr, `fetching and trying the ${role} ${name} …`);
    const open = role === 'embedder' ? openEmbedder : openReranker;
    await (await open(modelOptions(name, dataDir))).close();
    print(cli.stdout, `the ${role} ${name} is ready`);
  }
}
