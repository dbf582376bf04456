import type { Command } from 'commander';
import { ask, exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import type { LossReport } from './recover-files.js';
import { renderTable } from '@engram/terminal/tables';

interface SurveyOptions {
  readonly dataDir: string;
  readonly output: string;
}
interface PlanOptions {
  readonly output: string;
  readonly json?: boolean;
}
interface ApplyOptions {
  readonly dataDir: string;
  readonly confirm?: string;
}

/** Makes a cluster of the nodes that are left. It works on stopped nodes, because nothing else is certain to stay as it was. */
export function recoverCommand(cluster: Command, cli: Cli, exit: (code: number) => void): void {
  const recover = cluster
    .command('recover')
    .description('form a cluster from the surviving nodes after a majority of voters or replicas is permanently lost');
  recover
    .command('survey')
    .description('record the state of a stopped node; changes nothing')
    .requiredOption('-d, --data-dir <dir>', 'data directory of the node')
    .requiredOption('-o, --output <file>', 'where to write it, such as n1.survey')
    .action(async ({ dataDir, output }: SurveyOptions) => {
      const { survey } = await import('./recover-files.js');
      const { node, cluster: name, spaces } = await survey(dataDir, output);
      print(cli.stdout, `${node} of cluster ${name} has ${spaces} spaces; see ${output}`);
      print(cli.stdout, 'next: survey the other nodes that are left, then `engram cluster recover plan`');
    });
  recover
    .command('plan')
    .description('report what may be missing, and plan the new cluster; exits 3 if something may be missing')
    .argument('<survey...>', 'the surveys of all nodes that are left')
    .requiredOption('-o, --output <file>', 'where to write the plan, such as recovery.plan')
    .option('--json', 'print JSON for scripts')
    .action(async (surveys: readonly string[], { output, json }: PlanOptions) => {
      const { plan } = await import('./recover-files.js');
      const report = await plan(surveys, output);
      print(cli.stdout, json === true ? jsonText(report) : renderReport(report, output));
      exit(report.behind + report.gone === 0 ? exitCodes.ok : exitCodes.partial);
    });
  recover
    .command('apply')
    .description('make a stopped node a part of the new cluster; its old state is kept aside')
    .argument('<plan>', 'the file that `plan` has written')
    .requiredOption('-d, --data-dir <dir>', 'data directory of the node')
    .option('--confirm <name>', 'the name of the cluster, for scripts; otherwise it is asked for')
    .action(async (file: string, { dataDir, confirm }: ApplyOptions) => {
      const { apply, clusterOf } = await import('./recover-files.js');
      const name = await clusterOf(file);
      const typed = confirm ?? (await askForName(cli, name));
      if (typed !== name)
        throw new UsageError(
          `The cluster is called ${name}, not ${typed}; nothing was changed.`,
          'Type its name to confirm.',
        );
      const { node, aside } = await apply(file, dataDir);
      print(cli.stdout, `${node} belongs to the new cluster; its old state is in ${aside}`);
      print(cli.stdout, 'next: apply the plan to the other nodes that are left, then start all of them');
    });
  recover
    .command('undo')
    .description('undo a plan on a stopped node, returning it to its former cluster')
    .requiredOption('-d, --data-dir <dir>', 'data directory of the node')
    .action(async ({ dataDir }: Pick<ApplyOptions, 'dataDir'>) => {
      const { undo } = await import('./recover-files.js');
      const { node } = await undo(dataDir);
      print(cli.stdout, `${node} belongs to its former cluster again`);
      print(cli.stdout, 'next: do the same on every node that the plan was applied to, before you start any of them');
    });
}

async function askForName(cli: Cli, name: string): Promise<string> {
  print(
    cli.stderr,
    'The nodes that are not in the plan can never take part in this cluster again. Writes that only they have are missing, unless you bring them back by export and import.',
  );
  return ask(cli, `Type the name of the cluster (${name}) to continue: `);
}

/** How many spaces a table lists. */
const listedMax = 40;

const meanings: Readonly<Record<LossReport['spaces'][number]['state'], string>> = {
  whole: 'everything is there',
  behind: 'the latest writes may be missing',
  gone: 'lost',
};

function renderReport({ survivors, lost, spaces, behind, gone, partitions }: LossReport, output: string): string {
  const uncertain = spaces.filter(({ state }) => state !== 'whole');
  return [
    `left: ${survivors.join(', ')}; gone: ${lost.join(', ') || 'none'}`,
    `${spaces.length - uncertain.length} of ${spaces.length} spaces are complete`,
    ...(uncertain.length === 0
      ? []
      : [
          renderTable(
            ['space', 'memories left', 'copies left', 'last entry', ''],
            uncertain
              .slice(0, listedMax)
              .map(({ space, memories, left, copies, end, state }) => [
                space,
                String(memories),
                `${left} of ${copies}`,
                end === undefined ? '-' : `${end.seq} (epoch ${end.epoch})`,
                meanings[state],
              ]),
          ),
          ...(uncertain.length > listedMax ? [`and ${uncertain.length - listedMax} more; --json lists all`] : []),
        ]),
    ...(behind === 0
      ? []
      : [`${behind} of ${partitions} partitions may lack their latest writes, and any space that those created.`]),
    ...(gone === 0
      ? []
      : [
          `${gone} of ${partitions} partitions have no replica left. Their spaces are lost, and the names are unknown; a backup may have them.`,
        ]),
    `next: \`engram cluster recover apply ${output} --data-dir DIR\` on each of ${survivors.join(', ')}`,
  ].join('\n');
}
