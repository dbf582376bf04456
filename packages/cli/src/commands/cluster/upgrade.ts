import { Option, type Command } from 'commander';
import { incompatibleRelease } from '@engram/cluster/internal/incompatible-release';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient, ClusterHealth } from '@engram/contract/client/api-client';
import { UsageError } from '@engram/common/usage-error';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface CheckOptions extends RemoteOptions {
  readonly to: string;
}

/** One condition of an upgrade. */
export interface UpgradeCheck {
  readonly what: string;
  /** Why not, and what to do. Undefined when the condition is met. */
  readonly problem?: string;
}

const fromOlder =
  'only 0.9.0 rolls to this release, so upgrade to 0.9.0 first, as its manual says, or stop all nodes and start this release on each';

export function upgradeCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const upgrade = program.command('upgrade').description('prepare an upgrade of a cluster, and finish it');
  withRemoteOptions(upgrade.command('check'))
    .description('check whether the cluster is ready for a rolling upgrade; exits 3 if not')
    .addOption(new Option('--to <version>', 'the version to upgrade to, such as 0.10.0').makeOptionMandatory())
    .action((options: CheckOptions) =>
      withClient(cli, { ...options, acceptsOlderNodes: true }, async (client) => {
        const checks = upgradeChecks(await client.clusterHealth(), options.to);
        const isReady = checks.every(({ problem }) => problem === undefined);
        if (options.json === true) print(cli.stdout, jsonText({ ready: isReady, checks }));
        else
          print(
            cli.stdout,
            renderTable(
              ['check', 'result'],
              checks.map(({ what, problem }) => [what, problem ?? 'ok']),
            ),
          );
        exit(isReady ? exitCodes.ok : exitCodes.degraded);
      }),
    );
  withRemoteOptions(upgrade.command('finalize'))
    .description('enable the data format of the new release; no node can be rolled back afterwards')
    .action((options: RemoteOptions) => withClient(cli, options, (client) => finalizeUpgrade(cli, client, options)));
}

export async function finalizeUpgrade(cli: Cli, client: ApiClient, { json }: RemoteOptions): Promise<void> {
  const answer = await client.postCluster<Wire<'UpgradeFinalized'>>('finalize-upgrade');
  const words =
    answer.status === 'finalized'
      ? `finalized: format ${answer.format} is written from now on`
      : `nothing to finalize: format ${answer.format} is written already, and no node reads a newer one`;
  print(cli.stdout, json === true ? jsonText(answer) : words);
}

/** @throws UsageError for a text that is no version */
export function upgradeChecks(health: ClusterHealth, to: string): readonly UpgradeCheck[] {
  const target = parts(to);
  if (target === undefined) throw new UsageError(`${to} is not a version`, 'Write it like 0.10.0.');
  const { nodes, quorum, format, under_replicated: lacking, dead_nodes: dead, suspect_nodes: suspect } = health;
  const check = (what: string, problem: string | false): UpgradeCheck => ({ what, ...(problem && { problem }) });
  const older = nodes.filter(({ version }) => incompatibleRelease(version ?? '') !== undefined);
  // The advice of the other checks would mislead, because no waiting helps. An older node also lacks some of their fields.
  if (older.length > 0) return [check('one release at a time', nodes.length > 1 && `${running(older)}: ${fromOlder}`)];
  const tooFar = nodes.length === 1 ? [] : nodes.filter(({ version }) => !isNext(parts(version ?? ''), target));
  const versions = new Set(nodes.map(({ version }) => version));
  const resting = nodes.filter(
    ({ roster, minority_mode: isInMinorityMode }) => roster === 'draining' || isInMinorityMode === true,
  );
  return [
    check(
      'one release at a time',
      tooFar.length > 0 &&
        `${running(tooFar)}: upgrade in steps, to ${firstStep(tooFar[0]!.version, target)} first, or stop all nodes and start ${to} on each`,
    ),
    check(
      'one version everywhere',
      versions.size > 1 && `the nodes run ${[...versions].join(' and ')}: finish that upgrade, or roll back`,
    ),
    ...(format
      ? [
          check(
            `format ${format.finalized} is finalized`,
            format.possible > format.finalized &&
              nodes.some(({ version }) => isLater(target, parts(version ?? ''))) &&
              `format ${format.possible} is possible: once you no longer need to roll back, run \`engram upgrade finalize\``,
          ),
        ]
      : []),
    check('a majority of the voters', !quorum && 'see `engram cluster health`, and wait until there is one'),
    check(
      'all nodes are alive',
      dead + suspect > 0 && `${dead + suspect} are not: start them, or decommission them (\`engram members\`)`,
    ),
    check(
      'every copy is there',
      lacking > 0 && `${lacking} partitions are under-replicated: wait until they are repaired`,
    ),
    check(
      'every node takes primaries',
      resting.length > 0 && `${resting.map(({ id }) => id).join(', ')} does not: undrain it, or end its minority mode`,
    ),
  ];
}

function running(nodes: ClusterHealth['nodes']): string {
  return nodes.map(({ id, version }) => `${id} runs ${version ?? 'an unknown version'}`).join(', ');
}

function firstStep(version: string | undefined, target: Version): string {
  const from = parts(version ?? '');
  if (from?.[0] !== target[0]) return 'an intermediate release';
  return `${from[0]}.${from[1] + Math.sign(target[1] - from[1])}.0`;
}

type Version = readonly [major: number, minor: number];

function parts(version: string): Version | undefined {
  const found = /^v?(\d+)\.(\d+)\.\d+(?:[-+].*)?$/.exec(version);
  return found === null ? undefined : [Number(found[1]), Number(found[2])];
}

function isLater(version: Version, than: Version | undefined): boolean {
  return than !== undefined && (version[0] > than[0] || (version[0] === than[0] && version[1] > than[1]));
}

/** Nodes work together with those of the release before and after their own. */
function isNext(from: Version | undefined, to: Version): boolean {
  if (from === undefined) return false;
  return from[0] === to[0] ? Math.abs(to[1] - from[1]) <= 1 : to[0] === from[0] + 1 && to[1] === 0;
}
