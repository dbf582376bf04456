/** `engram bench`: how a running node or cluster answers under a workload. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { Cli } from '../cli.js';
import {
  readCount,
  readDuration,
  readFraction,
  withClient,
  withDefault,
  withRemoteOptions,
} from '../connection/remote.js';
import { UsageError } from '@engram/common/usage-error';
import { bench } from './bench.js';
import { benchKeys } from './bench-keys.js';
import type { BenchOptions } from './options.js';

/** The check of reads takes 8 bytes for each. */
const keysMax = 100_000_000;

export function benchCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('bench'))
    .description('send requests at a fixed rate, and report the latency; exits 3 if requests were refused')
    .addOption(
      new Option(
        '--workload <name>',
        'recalls: stores and recalls; keys: 70 % reads by key, 25 % updates and 5 % inserts',
      )
        .choices(['recalls', 'keys'])
        .default('recalls'),
    )
    .option('--rate <count>', 'requests per second; with --workload keys also max', readRate, 200)
    .addOption(withDefault('--duration <duration>', 'how long, such as 30s', readLength, '10s'))
    .option('--recalls <share>', 'share of recalls, from 0 to 1; the others are stores', readFraction, 0.5)
    .option('--keys <count>', 'keys that --workload keys loads first', readCount, 20_000)
    .option('--connections <count>', 'maximum connections per node', readCount, 64)
    .option('--space <space>', 'space for the memories', 'engram-bench')
    .option('--every-node', 'send to all nodes that are alive in turn, not only to one')
    .option('--keep', 'keep the memories; otherwise they are forgotten at the end')
    .action((options: BenchOptions, command: Command) => {
      checkOptions(options, (name) => command.getOptionValueSource(name) !== 'default');
      const run = options.workload === 'keys' ? benchKeys : bench;
      return withClient(cli, options, async (client) => exit(await run(cli, client, options)));
    });
}

function checkOptions({ workload, rate, connections, keys }: BenchOptions, isGiven: (name: string) => boolean): void {
  if (rate < 1 || connections < 1)
    throw new UsageError('the rate and the connections must be at least 1', 'Write --rate 100.');
  if (workload === 'keys' && isGiven('recalls'))
    throw new UsageError('--workload keys has no recalls', 'Leave out --recalls.');
  if (workload !== 'keys' && (isGiven('keys') || rate === Infinity))
    throw new UsageError('--keys and --rate max belong to the workload keys', 'Add --workload keys.');
  if (keys < 1 || keys > keysMax) throw new UsageError(`--keys must be from 1 to ${keysMax}`, 'Write --keys 20000.');
}

function readRate(text: string): number {
  return text === 'max' ? Infinity : readCount(text);
}

/** Elsewhere a number without a unit is milliseconds, which nobody means here. */
function readLength(text: string): number {
  if (/^\d+$/.test(text)) throw new InvalidArgumentError(`Write its unit, such as ${text}s.`);
  return readDuration(text);
}
