import { readFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { EngramError, parseSpaceId } from '@engram/kernel';
import { anywhere, type ModelNames } from '@engram/api/models/model-names';
import { settingNames, type Settings } from '../../agents/noted-models.js';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { withModelOptions } from '../server/fetch-models.js';
import { userDirectory } from '@engram/terminal/home-paths';
import { projectOfAgent } from '@engram/agents/projects/project';

interface McpOptions extends ModelNames {
  readonly url?: string;
  readonly apiKeyFile?: string;
  readonly ca?: string;
  readonly dataDir?: string;
  readonly space?: string;
  readonly lockSpace?: boolean;
  readonly keepSecrets?: boolean;
}

export function mcpCommand(program: Command, cli: Cli): void {
  withModelOptions(program.command('mcp'))
    .description('serve the memories to an agent, by the Model Context Protocol over standard input and output')
    .option('--url <url>', 'node to use (default: ENGRAM_URL, or the node of the data directory)')
    .option('--api-key-file <file>', 'file with the key to send (default: the key in ENGRAM_KEY, or none)')
    .option('--ca <file>', 'authority that issued its certificate (default: ENGRAM_CA)')
    .option(
      '--data-dir <dir>',
      'data directory; its node is started if none runs (default: the per-user data directory)',
    )
    .option('--space <space>', 'space of calls that name none (default: default)')
    .option('--lock-space', 'refuse calls that name another space than --space')
    .option('--keep-secrets', 'store and show passwords and tokens, instead of masking them')
    .addHelpText(
      'after',
      '\nModels that were named once stay in use for the data directory; the model `none` ends that.\n`engram setup` writes this command into the configuration of an agent.',
    )
    .action(
      async ({
        url = cli.env['ENGRAM_URL'] || undefined,
        apiKeyFile,
        ca = cli.env['ENGRAM_CA'] || undefined,
        dataDir,
        space,
        lockSpace,
        keepSecrets,
        embedder,
        reranker,
      }: McpOptions) => {
        const [{ createLog }, { serveAgent }] = await Promise.all([
          import('../server/log.js'),
          import('../../agents/stdio.js'),
        ]);
        const key = apiKeyFile === undefined ? cli.env['ENGRAM_KEY'] : await readFile(apiKeyFile, 'utf8');
        checkSpace(space, lockSpace);
        // Clients show standard error to their users.
        const log = await createLog({ level: 'warn', format: 'pretty' }, { onTerminal: false, colours: false });
        if (url !== undefined && dataDir !== undefined)
          log.warn({}, `--data-dir is ignored: --url or ENGRAM_URL names the node at ${url}.`);
        await serveAgent({
          remote:
            url === undefined
              ? undefined
              : {
                  url: nodeUrl(url),
                  key: key?.trim().split(/\s/, 1)[0] || undefined,
                  ca: ca && (await readFile(ca, 'utf8')),
                },
          dataDirectory: dataDir ?? userDirectory(cli.env),
          space,
          lockedSpace: lockSpace ? space : undefined,
          keepsSecrets: keepSecrets,
          project: (roots) =>
            projectOfAgent(cli.env, roots).catch(({ message }: Error) => {
              log.warn({}, `memories are stored without their project: ${message}`);
              return undefined;
            }),
          models: anywhere({ embedder, reranker }),
          ...(url === undefined && { settings: await nodeSettings(cli.env) }),
          log,
          signal: cli.interrupted,
          outputLost: cli.stdout.lost,
        });
        if (cli.stdout.lost?.aborted)
          throw new EngramError(
            'unavailable',
            'the client no longer reads the responses, so further calls were not run',
            {
              hint: 'Keep standard output open until all calls have their responses.',
            },
          );
      },
    );
}

export function checkSpace(space: string | undefined, isLocked = false): void {
  if (space !== undefined) parseSpaceId(space);
  else if (isLocked) throw new UsageError('--lock-space needs a space', 'Name it with --space.');
}

/**
 * The variables for a node that is started here.
 *
 * @throws ConfigError if that node would refuse one
 */
export async function nodeSettings(env: Cli['env']): Promise<Settings> {
  const settings = Object.fromEntries(settingNames.flatMap((name) => (env[name] ? [[name, env[name]]] : [])));
  if (Object.keys(settings).length > 0)
    (await import('../../config/index.js')).resolveConfig({ env: settings, flags: {} });
  return settings;
}

/** The URL of the tools of a node stands for the node. */
export function nodeUrl(url: string): string {
  if (!/^https?:\/\/[^/?#][^?#]*$/.test(url) || !URL.canParse(url))
    throw new UsageError(
      `${JSON.stringify(url)} is not the URL of a node.`,
      'Write it like http://127.0.0.1:7432, and name a space with --space.',
    );
  return url.replace(/\/mcp\/?$/, '');
}
