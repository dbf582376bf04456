import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { EngramError, type Log } from '@engram/kernel';
import { droppedLinesMessage, type LogOutput, type ResultOutput } from '@engram/kernel/internal/node';
import { keepAlive } from '../machine-devices.js';
import { openClient } from '../open-client.js';
import { settingsOf, type OpenClusterOptions } from '../options.js';
import { holdDirectory } from '../thread/hold-directory.js';
import { commands } from './commands.js';

const usage = `Usage: engram-cluster COMMAND [OPTIONS]

  node                    Runs a node until SIGTERM. It needs --directory.
  status                  Shows the nodes. Exits with 1 if the cluster lacks a majority.
  list [STORE [PREFIX]]   Lists the stores, or the keys of one. The default store is "".
  get [STORE] KEY         Prints a value. Exits with 1 if there is none.
  delete [STORE] KEY      Deletes a key. Exits with 1 if there is none.
  dump [FILE]             Writes all keys with their expiry to a file, or to standard output.
  restore FILE            Adds the keys of a dump. With --overwrite, it also replaces those that exist.
  remove MEMBER...        Moves the data of members to the others. To leave fewer than three, add --yes.
  recover                 Shows what a recovery from a lost majority would give up. --yes carries it out.
  finalize                Ends an upgrade. No node can go back afterwards.

  --peers LIST            The nodes, as for openCluster. Default: the variable PEERS.
  --directory PATH        The directory on this machine. Default: .engram, without peers.
  --partitions NUMBER     As for openCluster.

The key comes from the variable CLUSTER_KEY.

For node:
  --http HOST:PORT        Serves /livez, /readyz and /metrics there.
  --listen, --advertise, --expect, --zone, --store-bytes-max, --cluster
                          As for openCluster.
`;

const text = { type: 'string' } as const;
const flag = { type: 'boolean' } as const;
const commonFlags = { peers: text, directory: text, partitions: text, cluster: text, 'store-bytes-max': text };
const ownFlags = { http: text, listen: text, advertise: text, expect: text, zone: text, overwrite: flag, yes: flag };
const parse = (args: readonly string[]) =>
  parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { ...commonFlags, ...ownFlags, help: { ...flag, short: 'h' } },
  });

export type Flags = ReturnType<typeof parse>['values'];

interface Surroundings {
  readonly env: NodeJS.ProcessEnv;
  readonly stdout: ResultOutput;
  readonly stderr: LogOutput;
}

/** Runs `engram-cluster`. Resolves to its exit code, which is 2 after an error. */
export async function runCommand(
  args: readonly string[],
  { env, stdout, stderr }: Surroundings,
  beforeNode?: () => void,
): Promise<number> {
  try {
    const { values: flags, positionals } = parse(args);
    const [name, ...operands] = positionals;
    if (flags.help || name === undefined || name === 'help') {
      stdout.write(usage);
      return 0;
    }
    const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
    if (!command) throw misused(`There is no command ${name}.`);
    const [least, most] = command.operands;
    if (operands.length < least || operands.length > most)
      throw misused(`${name} has too ${operands.length < least ? 'few' : 'many'} arguments.`);
    const foreign = Object.keys(flags).find((each) => each in ownFlags && !command.flags?.includes(each));
    if (foreign) throw misused(`${name} has no option --${foreign}.`);
    const options = optionsOf(flags, env);
    if (name === 'node' && !flags.directory) throw misused('A node needs --directory, on a disk that outlives it.');
    const { directory, peers } = settingsOf(options, (complaint) => new Error(`CLUSTER_KEY ${complaint}`));
    const mayCreate = name === 'node' || (name === 'restore' && flags.directory && !peers);
    if (directory && !mayCreate && !existsSync(join(directory, 'node.json')))
      throw misused(`There is no store in ${directory}. Name one with --directory, or with --peers.`);
    if (name === 'node') beforeNode?.();
    const log = logTo(stderr, name === 'node');
    const client = openClient(
      { ...options, directory, log },
      (order) => holdDirectory(order, { sharesPool: false }),
      name !== 'node',
    );
    const release = keepAlive();
    const print = async (line: string): Promise<void> => {
      if (!stdout.write(`${line}\n`)) await new Promise<void>((drained) => stdout.once('drain', drained));
    };
    const isDone = await command
      .run({ client, operands, flags, print, log, outputLost: stdout.lost })
      .finally(() => client.close().finally(release));
    return isDone === false ? 1 : 0;
  } catch (error) {
    const { message, hint, code } = error as EngramError;
    stderr.write(`engram-cluster: ${message}\n${hint && code !== 'invalid_options' ? `${hint}\n` : ''}`);
    return 2;
  }
}

export function optionsOf(flags: Flags, env: NodeJS.ProcessEnv): OpenClusterOptions {
  const { peers = env['PEERS'], directory, listen, advertise, zone, cluster } = flags;
  const [expect, partitions, storeBytesMax] = (['expect', 'partitions', 'store-bytes-max'] as const).map((name) => {
    if (/^[1-9]\d*$/.test(flags[name] ?? '1')) return flags[name] === undefined ? undefined : Number(flags[name]);
    throw misused(`--${name} must be a positive whole number, not ${flags[name]}.`);
  });
  return {
    peers,
    key: env['CLUSTER_KEY'],
    directory,
    listen,
    advertise,
    zone,
    cluster,
    expect,
    partitions,
    storeBytesMax,
  };
}

/** A node logs everything, as lines of JSON. */
function logTo(stream: LogOutput, isNode: boolean): Log {
  const at = (level: keyof Log) => (details: object, msg: string) => {
    if (isNode) stream.write(`${JSON.stringify({ time: new Date(), level, msg, ...details })}\n`);
    else if (level !== 'info') stream.write(`engram-cluster: ${msg}\n`);
  };
  stream.onResumed = (dropped) => at('warn')({ dropped }, droppedLinesMessage);
  return { info: at('info'), warn: at('warn'), error: at('error') };
}

const misused = (message: string): EngramError =>
  new EngramError('invalid_argument', message, { hint: 'See engram-cluster --help.' });
