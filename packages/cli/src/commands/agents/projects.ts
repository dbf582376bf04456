import type { Command } from 'commander';
import { metadataKeys } from '@engram/memory/internal/choices';
import type { Wire } from '@engram/contract/wire';
import { isStoredBy, originKeys, personal } from '@engram/agents/origins';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { defaultCommand } from '../default-command.js';
import { homeOf } from '@engram/terminal/home-paths';
import { UsageError } from '@engram/common/usage-error';
import { oneLine, renderTable } from '@engram/terminal/tables';
import { isProjectId, recordedIds, recordedMax, setMerged } from '@engram/agents/projects/checkout-record';
import { directoryOfClient, projectOf, type Repository } from '@engram/agents/projects/project';
import { localDay } from '../local-times.js';

interface ProjectsOptions extends RemoteOptions {
  readonly space?: string;
  readonly take?: readonly string[];
}

interface Listed {
  readonly id: string;
  name: string;
  memories: number;
  /** Of these, what no import can restore. */
  remembered: number;
  latest: string;
}

export function projectsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const command = program
    .command('projects')
    .description('list the projects that have memories, merge or split them, or opt one out');
  const subcommand = (one: Command) =>
    withRemoteOptions(one).option('-s, --space <space>', 'only this space (default: all)');
  subcommand(defaultCommand(command, 'list'))
    .description('list the projects that have memories, and mark those of this checkout')
    .action((options: ProjectsOptions) =>
      withMemories(cli, options, async (client) => exit(await list(cli, client, options))),
    );
  subcommand(command.command('merge'))
    .description('make the memories of another project those of this checkout, without changing any')
    .argument('<project>', `its id or name; \`${personal}\` lets the notes of this checkout hold in every project`)
    .action((named: string, options: ProjectsOptions) => merge(cli, named, options));
  subcommand(command.command('split'))
    .description('part this checkout from a project that it was copied from or merged with')
    .argument('<project>', 'its id or name')
    .option('--take <ids...>', 'move these facts here')
    .action((named: string, options: ProjectsOptions) =>
      withMemories(cli, options, async (client) => exit(await split(cli, client, named, options))),
    );
  const setOptedOut = (isOut: boolean) => async (options: ProjectsOptions) =>
    exit(await (await import('./opt-out.js')).setOptedOut(cli, options, isOut));
  withRemoteOptions(command.command('opt-out'))
    .description('capture no chat of this project, and hide its memories from other projects')
    .option('-s, --space <space>', 'that of its agents (default: default, and all with its memories)')
    .action(setOptedOut(true));
  subcommand(command.command('opt-in')).description('undo opt-out').action(setOptedOut(false));
}

const projectHere = ({ env }: Cli) => projectOf(directoryOfClient(env) ?? process.cwd(), homeOf(env));

async function list(cli: Cli, client: ApiClient, { space, json }: ProjectsOptions): Promise<number> {
  const [{ projects, code }, own] = await Promise.all([readProjects(cli, client, space), projectHere(cli)]);
  const marked = projects.map((project) => ({
    ...project,
    here: own?.ids.includes(project.id) === true && project.id !== own.pathId,
    earlier: own?.earlierIds?.includes(project.id) === true || project.id === own?.pathId,
  }));
  const rows = marked.map(({ name, id, memories, remembered, latest, here, earlier }) =>
    [name, id, memories, remembered, latest && localDay(latest), here ? 'yes' : earlier ? 'earlier' : ''].map((cell) =>
      oneLine(String(cell), 40),
    ),
  );
  const head = ['project', 'id', 'memories', 'remembered', 'latest', 'this checkout'];
  if (json === true) print(cli.stdout, jsonText({ projects: marked }));
  else print(cli.stdout, rows.length === 0 ? 'no projects' : renderTable(head, rows));
  return code;
}

async function readProjects(cli: Cli, client: ApiClient, space: string | undefined) {
  const { eachMemory } = await import('./each-memory.js');
  const projects = new Map<string, Listed>();
  const code = await eachMemory(cli, client, space, ({ metadata = {}, stored_at: storedAt }) => {
    const { [originKeys.project]: id, [originKeys.projectName]: name } = metadata;
    if (typeof id !== 'string') return;
    const project = projects.get(id) ?? { id, name: id, memories: 0, remembered: 0, latest: '' };
    projects.set(id, project);
    project.memories += 1;
    project.remembered += Number(metadata[originKeys.remembered] === true);
    if (storedAt < project.latest) return;
    project.latest = storedAt;
    if (typeof name === 'string' && id !== personal) project.name = name;
  });
  return { projects: [...projects.values()].sort((a, b) => b.latest.localeCompare(a.latest)), code };
}

async function checkoutHere(cli: Cli): Promise<Repository> {
  const here = await projectHere(cli);
  if (here !== undefined && 'gitDirectory' in here) return here as Repository;
  throw new UsageError('this directory is in no Git repository', 'Run this in a checkout of the project.');
}

async function record({ gitDirectory, clone }: Repository, id: string, isMerged: boolean): Promise<void> {
  if (!(await setMerged(gitDirectory, clone, id, isMerged)))
    throw new UsageError(`${gitDirectory} is read-only or another user's`, 'Run this as the owner of the checkout.');
}

async function merge(cli: Cli, named: string, options: ProjectsOptions): Promise<void> {
  const here = await checkoutHere(cli);
  const { name, earlierIds, gitDirectory } = here;
  const ids = here.ids.filter((each) => each !== here.pathId);
  const id =
    named === personal
      ? personal
      : await withMemories(cli, options, async (client) =>
          idNamed(named, (await readProjects(cli, client, options.space)).projects, ids),
        );
  if (!ids.includes(id)) {
    if (!earlierIds.includes(id) && (await recordedIds(gitDirectory)).length === recordedMax)
      throw new UsageError(
        `this checkout has ${recordedMax} projects already`,
        'Drop one with `engram projects split`.',
      );
    await record(here, id, true);
  }
  if (options.json === true) return print(cli.stdout, jsonText({ project: name, merged: id }));
  const effect =
    id === personal ? `what is stored in ${name} holds in every project` : `${name} has the memories of ${id}`;
  print(cli.stdout, `From the next session on, ${effect}. To undo this: engram projects split ${id}`);
  print(cli.stdout, 'next: import its notes again with --sync, if it has any');
}

async function split(
  cli: Cli,
  client: ApiClient,
  named: string,
  { space, json, take = [] }: ProjectsOptions,
): Promise<number> {
  const before = await checkoutHere(cli);
  const id = isProjectId(named)
    ? named
    : idNamed(named, (await readProjects(cli, client, space)).projects, before.ids.slice(0, 1));
  const [{ eachMemory }, { takeFacts }, { maskedPart }] = await Promise.all([
    import('./each-memory.js'),
    import('./take-facts.js'),
    import('@engram/agents/secrets'),
  ]);
  const [taken, doubtful]: [Wire<'Memory'>[], Wire<'Memory'>[]] = [[], []];
  const code = await eachMemory(cli, client, space, (memory) => {
    const { metadata = {} } = memory;
    if (metadata[originKeys.project] !== id || metadata[originKeys.remembered] !== true) return;
    const isUnmarkedCorrection = metadataKeys.supersedes in metadata && !(originKeys.clone in metadata);
    if (take.includes(memory.id)) taken.push(memory);
    else if (isUnmarkedCorrection || isStoredBy(before.clone, memory)) doubtful.push(memory);
  });
  const unknown = take.find((wanted) => !taken.some((fact) => fact.id === wanted));
  if (unknown !== undefined)
    throw new UsageError(
      `${named} has no fact ${JSON.stringify(unknown)}; nothing has changed`,
      'Without --take, the command lists the ids.',
    );
  await record(before, id, false);
  const here = await checkoutHere(cli);
  if (here.ids.includes(id) && id !== here.pathId)
    throw new UsageError(
      `${named} is the project of this checkout's own remote or directory`,
      'Run this in the copy, after giving that a remote of its own.',
    );
  const exchanges = await takeFacts(cli, client, taken, here);
  const facts = doubtful.map((fact) => ({ id: fact.id, when: fact.when, content: maskedPart(fact.content, 0, 1_000) }));
  const rows = facts.map((fact) => [fact.id, localDay(fact.when), oneLine(fact.content, 80)]);
  const offer = `These facts of ${named} may have been stored here. To move some, repeat this with --take and their ids.`;
  const lines = [
    `From the next session on, ${here.name} is apart from ${named}. Facts moved: ${taken.length}.`,
    ...(exchanges === 0 ? [] : [`Corrected exchanges that had stored them, and were forgotten: ${exchanges}.`]),
    ...(rows.length === 0 ? [] : [offer, renderTable(['id', 'when', 'content'], rows)]),
    'next: import the notes of both projects again with --sync, if they have any',
  ];
  print(
    cli.stdout,
    json === true
      ? jsonText({
          project: here.name,
          split: id,
          moved: taken.length,
          ...(exchanges > 0 && { exchanges }),
          doubtful: facts,
        })
      : lines.join('\n'),
  );
  return code;
}

/** A name means a project that is not yet that of the checkout, because the two often have the same one. */
function idNamed(named: string, projects: readonly Listed[], own: readonly string[]): string {
  const matching = projects.filter(({ id, name }) => isProjectId(id) && (id === named || name === named));
  const [other, ...more] = matching.filter(({ id }) => !own.includes(id));
  const found = other ?? matching[0];
  if (found !== undefined && more.length === 0) return found.id;
  throw new UsageError(
    `${found === undefined ? 'no project has' : 'several projects have'} the name ${JSON.stringify(named)}`,
    '`engram projects` lists them. Give the id of one.',
  );
}
