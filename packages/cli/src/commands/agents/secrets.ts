import { textStart } from '@engram/kernel/internal/core';
import type { Command } from 'commander';
import { metadataKeys } from '@engram/memory/internal/choices';
import { jsonText, print, printLine } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { oneLine } from '@engram/terminal/tables';

interface SecretsOptions extends RemoteOptions {
  readonly space?: string;
}

const contextCharacters = 40;

export function secretsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('secrets'))
    .description('find the memories that contain a password, a token or a key; it prints none of these')
    .option('-s, --space <space>', 'only this space (default: all)')
    .action((options: SecretsOptions) =>
      withMemories(cli, options, async (client) => exit(await listSecrets(cli, client, options))),
    );
}

async function listSecrets(cli: Cli, client: ApiClient, { space, json }: SecretsOptions): Promise<number> {
  const [{ findSecrets, maskedPart, maskSecrets }, { eachMemory }] = await Promise.all([
    import('@engram/agents/secrets'),
    import('./each-memory.js'),
  ]);
  let [read, found] = [0, 0];
  const code = await eachMemory(cli, client, space, async ({ id, memory_space, content, tags, metadata = {} }) => {
    read += 1;
    const text = [content, ...tags, JSON.stringify(metadata)].join('\n');
    const secrets = findSecrets(text);
    const [first] = secrets;
    if (first === undefined) return;
    found += 1;
    const kinds = [...new Set(secrets.map(({ kind }) => kind))];
    const excerpt = maskedPart(text, textStart(text, Math.max(0, first.start - contextCharacters)).length, first.end);
    const stated = metadata[metadataKeys.source];
    const source = typeof stated === 'string' ? maskSecrets(stated).text : undefined;
    const line = `${memory_space} ${id} (${[...kinds, ...(source ? [`from ${source}`] : [])].join(', ')}): ${excerpt}`;
    const record = { memory_space, id, secrets: secrets.length, kinds, source, excerpt };
    await printLine(cli.stdout, json === true ? jsonText(record) : oneLine(line, 1_000));
  });
  print(cli.stderr, `memories with a secret: ${found} of ${read}`);
  if (found > 0)
    print(
      cli.stderr,
      'Rotate each secret, and remove it from its file. Then run `engram forget ID --space SPACE` and `engram purge`.',
    );
  return code;
}
