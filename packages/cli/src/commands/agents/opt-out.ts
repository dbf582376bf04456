/** `engram projects opt-out` and `opt-in`. */
import { randomUUID } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { pinnedTag } from '@engram/memory/internal/choices';
import type { Wire } from '@engram/contract/wire';
import {
  covers,
  marksOfMemory,
  marksOfProject,
  optOutPrefix,
  optOutsIn,
  ownMarksOf,
  spaceOfOptOuts,
} from '@engram/agents/opt-outs';
import { originKeys, personal, projectMetadata, type Project } from '@engram/agents/origins';
import { folded } from '@engram/agents/repeats';
import { exitCodes, harmless, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { homeOf } from '@engram/terminal/home-paths';
import { withNode } from '../import/node.js';
import { isAbsent } from '@engram/import/tombstones';
import { UsageError } from '@engram/common/usage-error';
import { eachMemory } from './each-memory.js';
import { pagesOf } from '@engram/contract/client/node-search';
import { directoryOfClient, projectOf, type Repository } from '@engram/agents/projects/project';

type Options = RemoteOptions & { readonly space?: string };

const content = 'This project has opted out: its chats are not captured, and other projects do not see its memories.';
const foldersMax = 50_000;
const importedId = /^(row-|line-|vector-|mem0-|note[-.])/;

/** Like an import of chats, it begins the agents' memory if there is no node. Returns the exit code. */
export async function setOptedOut(cli: Cli, options: Options, isOut: boolean): Promise<number> {
  const directory = directoryOfClient(cli.env) ?? cli.directory ?? '.';
  const project = await projectOf(directory, homeOf(cli.env));
  if (project === undefined)
    throw new UsageError('this directory is no project', 'Run this in the checkout or folder of the project.');
  if (isOut && project.ids.includes(personal))
    throw new UsageError(
      'what is stored in this checkout holds in every project',
      'Run `engram projects split personal` first.',
    );
  return withNode(cli, options, 'transcript', async (node) => {
    const stored = await survey(cli, node!, options.space, project);
    const root = (project as Partial<Repository>).root ?? directory;
    const marks = isOut ? [...ownMarksOf(project), ...(await marksBelow(cli, root, stored.names))] : [];
    const own = stored.optOuts.filter(({ metadata = {} }) =>
      ownMarksOf(project).some((mark) => mark === metadata[originKeys.project] || mark === metadata[originKeys.clone]),
    );
    const outer = stored.optOuts.find((optOut) => !own.includes(optOut) && covers(optOut, marksOfProject(project)));
    if (!isOut && outer !== undefined)
      throw new UsageError(
        `${project.name} is part of ${JSON.stringify(outer.metadata?.[originKeys.projectName])}, which has opted out`,
        `Nothing was changed. Run this there, or if that is gone, forget ${outer.id} in space ${outer.memory_space}.`,
      );
    const used = [...stored.marks].flatMap(([space, present]) =>
      marks.some((mark) => present.has(mark)) ? space : [],
    );
    const spaces = [
      ...new Set([options.space ?? spaceOfOptOuts, ...used, ...own.map((optOut) => optOut.memory_space)]),
    ];
    if (isOut) {
      for (const space of spaces) await storeOptOut(node!, space, project, marks, own);
      if (!spaces.includes(spaceOfOptOuts))
        await storeOptOut(node!, spaceOfOptOuts, project, marks, own).then(
          () => spaces.push(spaceOfOptOuts),
          (error: unknown) => noteIfForbidden(cli, error),
        );
    } else for (const { id, memory_space: space } of own) await node!.forget(id, space);
    const effect = isOut
      ? 'its chats are not captured, and agents in other projects do not see its memories'
      : 'its chats can be captured, and agents in other projects can recall its memories';
    const said = `${project.name} has opted ${isOut ? 'out' : 'in'} (space ${spaces.join(', ')}): ${effect}.`;
    print(
      cli.stdout,
      options.json === true ? jsonText({ project: project.name, opted_out: isOut, spaces }) : harmless(said),
    );
    if (isOut && stored.tagged > 0)
      print(
        cli.stderr,
        harmless(
          `note: agents elsewhere still see what has the tag ${project.name} but no recorded project (${stored.tagged} in all), because a tag may name a topic`,
        ),
      );
    if (isOut && stored.unplaced > 0)
      print(
        cli.stderr,
        `note: agents elsewhere still see imported memories whose place is not recorded (${stored.unplaced} in all); forget those that are of this project`,
      );
    return stored.code;
  });
}

function noteIfForbidden(cli: Cli, error: unknown): void {
  if (!(error instanceof EngramError) || error.code !== 'forbidden') throw error;
  print(
    cli.stderr,
    `note: the key may not write to the space ${spaceOfOptOuts}, whose opt-outs hold in all spaces; run this again for each space that the project uses`,
  );
}

async function storeOptOut(
  node: ApiClient,
  space: string,
  project: Project,
  marks: readonly string[],
  earlier: readonly Wire<'Memory'>[],
): Promise<void> {
  if (marks.every((mark) => earlier.some((each) => each.memory_space === space && covers(each, [mark])))) return;
  const metadata = { ...projectMetadata(project), [originKeys.optedOut]: [...new Set(marks)] };
  // The pin keeps it from expiring, and tells each session in the project.
  await node.store({ id: optOutPrefix + randomUUID(), memory_space: space, content, tags: [pinnedTag], metadata }, {});
}

/** The opt-outs, the names of all projects, the marks that each space has, and how many memories an opt-out cannot cover. */
async function survey(cli: Cli, node: ApiClient, space: string | undefined, project: Project) {
  const optOuts: Wire<'Memory'>[] = [];
  const [names, marks] = [new Set<unknown>(), new Map<string, Set<unknown>>()];
  let tagged = 0;
  let unplaced = 0;
  const code = await eachMemory(cli, node, space, (memory) => {
    if (memory.id.startsWith(optOutPrefix)) optOuts.push(memory);
    if (marksOfMemory(memory).length === 0 && memory.tags.some((tag) => folded(tag) === folded(project.name))) tagged++;
    if (marksOfMemory(memory).length === 0 && importedId.test(memory.id)) unplaced++;
    names.add(memory.metadata?.[originKeys.projectName]);
    for (const mark of marksOfMemory(memory))
      marks.set(memory.memory_space, (marks.get(memory.memory_space) ?? new Set()).add(mark));
  }).catch((error: unknown) => {
    if (isAbsent(error)) return exitCodes.ok;
    throw error;
  });
  if (space !== undefined && space !== spaceOfOptOuts)
    optOuts.push(...(await optOutsIn(pagesOf(node), spaceOfOptOuts)));
  return { optOuts, names, marks, tagged, unplaced, code };
}

/** The marks of the projects inside a folder. Their memories from before release 0.6.0 do not say what is around them. */
async function marksBelow(cli: Cli, root: string, names: ReadonlySet<unknown>): Promise<string[]> {
  const [folders, marks]: [string[], string[]] = [[root], []];
  for (const folder of folders) {
    const inner = names.has(basename(folder)) ? await projectOf(folder, homeOf(cli.env)) : undefined;
    // Other clones of a submodule are no part of this project.
    if (inner !== undefined) marks.push(inner.clone?.id ?? inner.ids[0]!);
    if (folders.length < foldersMax)
      for (const child of await readdir(folder, { withFileTypes: true }).catch(() => []))
        if (child.isDirectory() && !['.git', 'node_modules'].includes(child.name))
          folders.push(join(folder, child.name));
  }
  if (folders.length >= foldersMax)
    print(cli.stderr, `note: only ${folders.length} folders were searched; run this also in projects that lie deeper`);
  return marks;
}
