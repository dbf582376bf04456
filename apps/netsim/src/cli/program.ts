import { Command, CommanderError, Option } from 'commander';
import { availableParallelism } from 'node:os';
import { faultKinds } from '@engram/cluster/internal/simulation';
import { EngramError } from '@engram/kernel';
import { expandHome } from '@engram/kernel/internal/node';
import { clusterFlaws } from '../clusters/flaws.js';
import { clusterScenarios } from '../clusters/scenarios.js';
import { memoryFlaws } from '../memories/flaws.js';
import { allHabits, habits } from '../model/habits.js';
import { memoryScenarios } from '../memories/scenarios.js';
import { plantedBugs } from '../planted-bugs/index.js';
import { scenarios } from '../scenarios/index.js';
import { version } from '../version.js';
import { work, workerCommand } from '../worker-pool.js';
import { exitCodes, print, type Cli } from './cli.js';
import { figures, type FiguresOptions } from './figures.js';
import { check, record, type CheckOptions, type RecordOptions } from './histories.js';
import { maelstromNode, maelstromTimeoutMsDefault, type MaelstromNodeOptions } from './maelstrom-node.js';
import { replay, run, shrinkAttemptsDefault, type RunOptions, type ShowOptions } from './run.js';
import { shrinkFile, type ShrinkCommandOptions } from './shrink.js';
import { sweep, type SweepOptions } from './sweep.js';
import {
  parseCount,
  parseMinutes,
  parseMs,
  parseNames,
  parsePreset,
  parseSeed,
  parseSeeds,
  parseShare,
  parseSome,
  parseUrls,
} from './values.js';

const nodesMax = 1_000;
const jobsMax = 256;
const attemptsMax = 100_000;
const timeoutMsMax = 600_000;
const rateMax = 100_000;
const clientsMax = 1_000;

/** Runs one command line and resolves with the exit code; undefined for a worker, which exits with its parent. */
export async function runCli(argv: readonly string[], cli: Cli): Promise<number | undefined> {
  let code: number | undefined = exitCodes.passed;
  const program = programFor(cli, (result) => {
    code = result;
  });
  try {
    await program.parseAsync([...argv], { from: 'user' });
    return code;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.passed : exitCodes.usage;
    if (error instanceof EngramError && error.code !== 'assertion_failed') {
      print(cli.stderr, `error: ${error.message}`);
      if (error.hint) print(cli.stderr, error.hint);
      return exitCodes.usage;
    }
    throw error;
  }
}

/** No shell expands `~` in `--out=~/x`, or on Windows. */
const readPath = (path: string): string => expandHome(path);

function programFor(cli: Cli, done: (code: number | undefined) => void): Command {
  const program = new Command('netsim')
    .description(
      'Runs whole clusters, or membership alone, in a simulated world under named faults. Checks what must hold, and replays any run from its seed.',
    )
    .version(version)
    .exitOverride()
    .configureOutput({ writeOut: (text) => cli.stdout.write(text), writeErr: (text) => cli.stderr.write(text) })
    .showHelpAfterError('(netsim --help lists the commands, netsim scenarios the scenarios)')
    .addHelpText(
      'after',
      '\nExit codes: 0 passed, 1 a violation or a different replay, 2 void (too little happened to prove anything), 64 an invalid command line or file.',
    );
  program
    .command('run')
    .description('run one scenario with one seed')
    .argument('[scenario]', 'scenario to run; `netsim scenarios` lists them')
    .addOption(scenarioOption())
    .addOption(new Option('--seed <number>', 'determines the whole run').argParser(parseSeed).default('1', '1'))
    .option('--nodes <count>', 'instead of those of the scenario', parseCount(nodesMax))
    .addOption(flawOption())
    .option('--report <file>', 'draw the run as a page of HTML', readPath)
    .option('--save <file>', 'write the run for `netsim replay`', readPath)
    .option(
      '--history <file>',
      'clusters: write what the clients asked and were answered, for `netsim check`',
      readPath,
    )
    .option('--shrink', 'if the run fails, look for a smaller one that fails the same way')
    .addOption(habitsOption())
    .addOption(faultsOption())
    .option('--preset <name>', 'membership: fast, lan or wan; slower ones stretch the times of faults', parsePreset)
    .option('--loss <share>', 'membership: share of the datagrams lost on every link, from 0 to 1', parseShare)
    .option('--no-lifeguard', 'membership: local health, shrinking suspicions and stall detection off')
    .option('--transcript', 'membership: print what happened, line by line; clusters always do')
    .action(async (scenario: string | undefined, options: RunOptions & ScenarioOption) =>
      done(await run(cli, scenarioOf('run', scenario, options), options)),
    );
  program
    .command('sweep')
    .description('run scenarios with many seeds')
    .argument('[scenario]', 'scenario to run, or memories, clusters, membership or all')
    .addOption(scenarioOption())
    .addOption(
      new Option('--seeds <a..b>', 'range of seeds, or one seed')
        .argParser(parseSeeds)
        .default({ from: 1, to: 20 }, '1..20'),
    )
    .option('--jobs <count>', 'processes at one time', parseCount(jobsMax), availableParallelism())
    .option('--nodes <count>', 'instead of those of the scenario', parseCount(nodesMax))
    .addOption(flawOption())
    .addOption(new Option('--bug <name>').hideHelp())
    .option('--verbose', 'print the trace hash and the facts of every run')
    .option(
      '--transcript <lines>',
      'clusters: print the last lines that the nodes of a failed run logged',
      parseCount(1e6),
    )
    .addOption(habitsOption())
    .addOption(faultsOption())
    .option('--preset <name>', 'membership: fast, lan or wan', parsePreset)
    .option('--no-lifeguard', 'membership: local health, shrinking suspicions and stall detection off')
    .action(async (scenario: string | undefined, options: SweepOptions & ScenarioOption) =>
      done(await sweep(cli, scenarioOf('sweep', scenario, options), options)),
    );
  program
    .command('replay')
    .argument('<file>', '', readPath)
    .description('repeat a run that `netsim run --save` has written, and compare the trace hash')
    .option('--transcript', 'print what happened, line by line')
    .option('--report <file>', 'draw the run as a page of HTML', readPath)
    .action(async (file: string, options: ShowOptions) => done(await replay(cli, file, options)));
  program
    .command('shrink')
    .argument('<file>', '', readPath)
    .description('look for a smaller run that fails the same way, and write it for `netsim replay`')
    .option('--checker <name>', 'checker that must keep failing (default: the first that fails)')
    .option('--attempts <count>', 'maximum number of runs', parseCount(attemptsMax), shrinkAttemptsDefault)
    .option('--out <file>', 'file to write (default: <file>.min.json)', readPath)
    .action(async (file: string, options: ShrinkCommandOptions) => done(await shrinkFile(cli, file, options)));
  program
    .command('figures')
    .description('measure membership and compare the results with its targets')
    .addOption(
      new Option('--seeds <a..b>', 'seeds for small clusters; large ones use only the first few')
        .argParser(parseSeeds)
        .default({ from: 1, to: 40 }, '1..40'),
    )
    .option('--jobs <count>', 'processes at one time', parseCount(jobsMax), availableParallelism())
    .option('--rows <names>', 'only these rows, comma-separated: names or parts of names', parseNames)
    .option(
      '--budget-minutes <minutes>',
      'start no run after this time; 0 only shows the results in the file',
      parseMinutes,
    )
    .option('--out <file>', 'append each run at once, and skip runs that the file has (JSON lines)', readPath)
    .action(async (options: FiguresOptions) => done(await figures(cli, options)));
  program
    .command('scenarios')
    .description('list the scenarios, and the bugs that can be planted')
    .action(() => listScenarios(cli));
  program
    .command('record')
    .description('let clients use a running cluster, record what they are answered, and check it')
    .argument('<urls...>', 'nodes, such as http://127.0.0.1:7432', parseUrls)
    .addOption(new Option('--for <time>', 'how long').argParser(parseMs).default(30_000, '30s'))
    .option('--rate <count>', 'requests each second', parseCount(rateMax), 100)
    .option('--clients <count>', 'how many clients', parseCount(clientsMax), 16)
    .addOption(
      new Option('--policy <name>', 'of the spaces, for writes without a primary')
        .choices(['majority', 'available'])
        .default('majority'),
    )
    .addOption(new Option('--seed <number>', 'what the clients do').argParser(parseSeed).default('1'))
    .addOption(
      new Option('--heal-within <time>', 'how long the replicas have to become equal afterwards')
        .argParser(parseMs)
        .default(60_000, '60s'),
    )
    .option('--linearizable', 'let the clients contest a few ids, and check each id for linearizability')
    .option('--out <file>', 'write the history for `netsim check`', readPath)
    .action(async (urls: readonly string[], options: RecordOptions) => done(await record(cli, urls, options)));
  program
    .command('check')
    .argument('<file>', '', readPath)
    .description('check a history that `netsim record` or `netsim run --history` has written, or another program')
    .option('--linearizable', 'check each key for linearizability instead')
    .action((file: string, options: CheckOptions) => done(check(cli, file, options)));
  program
    .command('maelstrom-node')
    .description('be one node of a Maelstrom test: the workload lin-kv on the register of a cluster')
    .option('--timeout <ms>', 'answer with error 0 after it', parseCount(timeoutMsMax), maelstromTimeoutMsDefault)
    .action(async (options: MaelstromNodeOptions) => done(await maelstromNode(cli, options)));
  program.command(workerCommand, { hidden: true }).action(() => {
    work();
    done(undefined);
  });
  // Report invalid options of a subcommand in the same way as those of the program.
  for (const command of program.commands) command.exitOverride().copyInheritedSettings(program);
  return program;
}

interface ScenarioOption {
  readonly scenario?: string;
}

const scenarioOption = (): Option => new Option('--scenario <name>', 'the same as the argument');
const flawOption = (): Option =>
  new Option('--flaw <name>', 'plant a bug, to test that a check finds it; `netsim scenarios` lists them');
const habitsOption = (): Option =>
  new Option(
    '--habits <names>',
    'memories-storm: what happens besides stores, or none; `netsim scenarios` lists them',
  ).argParser((text) => (text === 'none' ? [] : parseSome(allHabits)(text)));
const faultsOption = (): Option =>
  new Option('--faults <kinds>', `memories-storm: ${faultKinds.join(', ')}`).argParser(parseSome(faultKinds));

function scenarioOf(command: string, argument: string | undefined, { scenario = argument }: ScenarioOption): string {
  if (scenario === undefined)
    throw new EngramError('invalid_argument', 'a scenario is missing', {
      hint: `For example: netsim ${command} failover ${command === 'run' ? '--seed 7' : '--seeds 1..50'}. \`netsim scenarios\` lists all.`,
    });
  if (argument !== undefined && argument !== scenario)
    throw new EngramError('invalid_argument', `two scenarios are given: ${argument} and ${scenario}`, {
      hint: 'Give one.',
    });
  return scenario;
}

function listScenarios(cli: Cli): void {
  const list = (title: string, rows: readonly { readonly name: string; readonly summary: string }[]): void => {
    print(cli.stdout, title);
    for (const { name, summary } of rows) print(cli.stdout, `  ${name.padEnd(26)}${summary}`);
    print(cli.stdout, '');
  };
  const found = (flaws: readonly Record<'name' | 'summary' | 'caughtBy' | 'scenario', string>[]) =>
    flaws.map(({ name, summary, caughtBy, scenario }) => ({
      name,
      summary: `${summary} (${caughtBy} in ${scenario})`,
    }));
  list('Whole nodes, with clients that store, forget and recall through every node:', memoryScenarios);
  list('Whole clusters, with clients that write through every node:', clusterScenarios);
  list(
    'Membership alone:',
    scenarios.map(({ name, summary, nodes, preset }) => ({ name, summary: `${summary} (${nodes} nodes, ${preset})` })),
  );
  list('Bugs for `--flaw` in clusters, with the check and the scenario that find them:', found(clusterFlaws));
  list('Bugs for `--flaw` in whole nodes:', found(memoryFlaws));
  list('Bugs for `--flaw` in membership:', found(plantedBugs));
  list(
    'Habits for `--habits`:',
    Object.entries(habits).map(([name, summary]) => ({ name, summary })),
  );
}
