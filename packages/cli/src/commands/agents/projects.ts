import type { Command } from 'commander';
import { originKeys, personal } from '@engram/api/origins';
import { jsonText, print, type Cli } from '../cli.js';
import type { ApiClient } from '../connection/api-client.js';
import { withClient, withRemoteOptions, type RemoteOptions } from '../connection/remote.js';
import { defaultCommand } from '../default-command.js';
import { homeOf } from '../home-paths.js';
import { UsageError } from '../output/failures.js';
import { oneLine, renderTable } from '../output/tables.js';
import { isProjectId, recordedIds, recordedMax, recordFile, recordId } from './checkout-record.js';
import { directoryOfClient, projectOf, type Repository } from './project.js';

interface ProjectsOptions extends RemoteOptions {
  readonly space?: string;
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
  const command = program.command('projects').description('list the projects that have memories, or merge two');
  const subcommand = (one: Command) =>
    withRemoteOptions(one).option('-s, --space <space>', 'only this space (default: all)');
  subcommand(defaultCommand(command, 'list'))
    .description('list the projects that have memories, and mark those of this checkout')
    .action((options: ProjectsOptions) =>
      withClient(cli, options, async (client) => exit(await list(cli, client, options))),
    );
  subcommand(command.command('merge'))
    .description('make the memories of another project those of this checkout, without changing any')
    .argument('<project>', `its id or name; \`${personal}\` lets the notes of this checkout hold in every project`)
    .action((named: string, options: ProjectsOptions) => merge(cli, named, options));
}

const projectHere = ({ env }: Cli) => projectOf(directoryOfClient(env) ?? process.cwd(), homeOf(env));

async function list(cli: Cli, client: ApiClient, { space, json }: ProjectsOptions): Promise<number> {
  const [{ projects, code }, own] = await Promise.all([readProjects(cli, client, space), projectHere(cli)]);
  const marked = projects.map((project) => ({ ...project, here: own?.ids.includes(project.id) === true }));
  const rows = marked.map(({ name, id, memories, remembered, latest, here }) =>
    [name, id, memories, remembered, latest.slice(0, 10), here ? 'yes' : ''].map((cell) => oneLine(String(cell), 40)),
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

async function merge(cli: Cli, named: string, options: ProjectsOptions): Promise<void> {
  const here = await projectHere(cli);
  if (here === undefined || !('gitDirectory' in here))
    throw new UsageError('this directory is in no Git repository', 'Run this in a checkout of the project that stays.');
  const { name, ids, gitDirectory } = here as Repository;
  const id =
    named === personal
      ? personal
      : await withClient(cli, options, async (client) =>
          idNamed(named, (await readProjects(cli, client, options.space)).projects, ids),
        );
  const file = recordFile(gitDirectory);
  if (!ids.includes(id)) {
    if ((await recordedIds(gitDirectory)).length === recordedMax)
      throw new UsageError(`this checkout has ${recordedMax} projects already`, `Delete a line of ${file}.`);
    await recordId(gitDirectory, id);
  }
  if (options.json === true) return print(cli.stdout, jsonText({ project: name, merged: id }));
  const effect =
    id === personal ? `what is stored in ${name} holds in every project` : `${name} has the memories of ${id}`;
  print(cli.stdout, `From the next session on, ${effect}. To undo this, delete its line in ${file}.`);
  print(cli.stdout, 'next: import its notes again with --sync, if it has any');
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
