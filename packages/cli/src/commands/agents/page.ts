import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { userDirectory } from '@engram/terminal/home-paths';

const startMs = 30_000;

export function pageCommand(program: Command, cli: Cli): void {
  program
    .command('page')
    .description('browse the memories of your agents')
    .option('--data-dir <dir>', 'data directory to browse (default: the per-user data directory)')
    .addHelpText(
      'after',
      '\nPrints an address, and serves it until Ctrl-C. A node that `engram start` runs has the page at its own address.',
    )
    .action(({ dataDir }: { readonly dataDir?: string }) => showPage(cli, dataDir));
}

async function showPage({ env, stdout, stderr, interrupted }: Cli, named: string | undefined): Promise<void> {
  // A mistyped directory would show an empty page.
  if (named !== undefined) await stat(named);
  const dataDirectory = named ?? userDirectory(env);
  const [{ servePage }, { thisProgram }, { ensureNode, SharedNode }] = await Promise.all([
    import('../../agents/local-page.js'),
    import('../../agents/node-process.js'),
    import('../../agents/shared-node.js'),
  ]);
  await ensureNode(dataDirectory, startMs, interrupted);
  const node = new SharedNode({ dataDirectory, models: {}, program: thisProgram() });
  try {
    const page = await servePage(node.fetch);
    print(stdout, page.url);
    print(
      stderr,
      `Open this address for the memories in ${dataDirectory}. Whoever has it can change them, until you press Ctrl-C.`,
    );
    if (!interrupted.aborted) await once(interrupted, 'abort');
    page.close();
  } finally {
    await node.close();
  }
}
