/** Finds the project that a directory belongs to. It reads the files of Git, and runs Git only for a remote with a short name. */
import { createHash } from 'node:crypto';
import { readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { marksOfProject } from '../opt-outs.js';
import { personal, type Clone, type Project } from '../origins.js';
import type { Terminal } from '@engram/terminal';
import { openRecord, type CheckoutPlace } from './checkout-record.js';
import { addressOf, expanded, remoteIn } from './git-remote.js';
import { homeOf } from '@engram/terminal/home-paths';

export interface Repository extends Project {
  readonly earlierIds: readonly string[];
  readonly clone: Clone;
  /** The top of this worktree. */
  readonly root: string;
  /** The directory of Git that all worktrees share. */
  readonly gitDirectory: string;
}

/** A clone of a clone on this machine is followed this far. */
const clonesMax = 4;
/** Each one around a folder without Git costs every session two recalls. */
const foldersMax = 16;

/**
 * The directory that a client says it works in. Cursor starts its servers and hooks elsewhere, and joins the folders of a
 * window with commas.
 */
export function directoryOfClient(env: Terminal['env']): string | undefined {
  const folder = env['WORKSPACE_FOLDER_PATHS']?.split(/,(?=\/|[a-z]:[\\/])/i)[0];
  const named = env['CURSOR_PROJECT_DIR'] || env['CLAUDE_PROJECT_DIR'] || folder;
  return named ? resolve(named) : undefined;
}

/** The working directory counts only in a repository, because some clients start their servers anywhere. */
export async function projectOfAgent(
  env: Terminal['env'],
  roots: () => Promise<readonly string[]>,
): Promise<Project | undefined> {
  const root = async () => (await roots()).filter((url) => url.startsWith('file:')).map((url) => fileURLToPath(url))[0];
  const named = directoryOfClient(env) ?? (await root());
  if (named !== undefined) return projectOf(named, homeOf(env));
  return repositoryOf(await withoutLinks(process.cwd()), await withoutLinks(homeOf(env)));
}

/** The repository that a directory is in, or else the directory. Undefined outside of any project. */
export async function projectOf(given: string, givenHome: string): Promise<Project | undefined> {
  // An import reads paths without their links, and must find the same project.
  const [begin, home] = [await withoutLinks(given), await withoutLinks(givenHome)];
  const repository = await repositoryOf(begin, home);
  if (repository !== undefined || !isPlace(begin, home)) return repository;
  const parents = foldersAround(begin, home).map(folderProject);
  return { ...folderProject(begin), parents, within: parents.flatMap(({ ids }) => ids) };
}

const folderProject = (folder: string): Project => ({ name: basename(folder, '.git'), ids: [idOf(folder)] });

/** The nearest first. */
function foldersAround(directory: string, home: string): string[] {
  const folders: string[] = [];
  for (let at = dirname(directory); isPlace(at, home) && folders.length < foldersMax; at = dirname(at))
    folders.push(at);
  return folders;
}

async function surroundingsOf(
  root: string,
  pathId: string,
  home: string,
): Promise<Pick<Project, 'parents' | 'within'>> {
  // A repository is usable also if the one around it is not.
  const outer = await repositoryOf(dirname(root), home).catch(() => undefined);
  const within = [...new Set([pathId, ...foldersAround(root, home).map(idOf), ...marksOfProject(outer)])];
  if (outer === undefined) return { within };
  const modules = await readFile(join(outer.root, '.gitmodules'), 'utf8').catch(() => '');
  const paths = [...modules.matchAll(/^\s*path\s*=\s*"?(.+?)"?\s*$/gm)].map(([, path]) =>
    resolve(outer.root, path!).normalize(),
  );
  const { parents = [], ...parent } = outer;
  return { within, ...(paths.includes(root.normalize()) && { parents: [parent, ...parents] }) };
}

/** The repository that a directory is in. Its worktrees have the same name and ids, and each its own root. */
export async function repositoryOf(begin: string, home: string): Promise<Repository | undefined> {
  for (let root = begin; isPlace(root, home); root = dirname(root)) {
    const found = await checkoutAt(root, home);
    if (found === undefined) continue;
    const { name, main, gitDirectory } = found;
    const remoteIds = await idsOfRemote(gitDirectory, main, home, clonesMax);
    const { present: first, clone, recorded, merged } = await recordOf(found, remoteIds[0]);
    // What was stored before the directory was a repository has the id of its path.
    const pathId = await idOfDirectory(main);
    const present = [first, ...remoteIds, pathId];
    // New memories get the id of the present remote, so that two projects made from one template part ways.
    const ids = [...new Set([...merged.filter((id) => id === personal), ...present, ...merged])];
    const earlierIds = recorded.filter((id) => id !== personal && !ids.includes(id));
    const ownsPath = pathId === first || merged.includes(pathId);
    const surroundings = await surroundingsOf(root, pathId, home);
    return { name, root, gitDirectory, ids, earlierIds, clone, ...surroundings, ...(!ownsPath && { pathId }) };
  }
  return undefined;
}

async function recordOf({ name, main, gitDirectory }: CheckoutPlace, remoteId?: string): ReturnType<typeof openRecord> {
  const place = { name, main: await withoutLinks(main), gitDirectory: await withoutLinks(gitDirectory) };
  return openRecord(place, remoteId, idOf(place.main));
}

/** Some keep their whole home directory in a repository. */
const isPlace = (directory: string, home: string): boolean => directory !== home && dirname(directory) !== directory;

async function checkoutAt(directory: string, home: string): Promise<CheckoutPlace | undefined> {
  const git = join(directory, '.git');
  const found = await stat(git).catch(() => undefined);
  if (found === undefined) return undefined;
  // A linked worktree has a file that leads into the repository.
  const link = found.isFile() ? /^gitdir: (.+)/.exec(await readFile(git, 'utf8'))?.[1] : undefined;
  const target = link === undefined ? git : resolve(directory, link);
  if (link === undefined || basename(dirname(target)) !== 'worktrees')
    return { name: basename(directory), main: directory, gitDirectory: target };
  // orchard/.git, orchard/.bare or orchard.git
  const gitDirectory = dirname(dirname(target));
  const isInside = basename(gitDirectory).startsWith('.') && isPlace(dirname(gitDirectory), home);
  const main = isInside ? dirname(gitDirectory) : gitDirectory;
  return { name: isInside ? basename(main) : basename(main, '.git'), main, gitDirectory };
}

async function idsOfRemote(gitDirectory: string, main: string, home: string, left: number): Promise<string[]> {
  const config = await readFile(join(gitDirectory, 'config'), 'utf8').catch((error: NodeJS.ErrnoException) => {
    // With another error, the repository would be taken for another project.
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return '';
    throw error;
  });
  const url = remoteIn(config);
  if (url === undefined || left === 0) return [];
  const address = addressOf(url);
  if ('hosted' in address) {
    const isShort = !/^[^/]*\./.test(address.hosted);
    const meant = isShort ? addressOf(await expanded(url, gitDirectory, home)) : address;
    return [meant, address].flatMap((each) => ('hosted' in each ? idOf(each.hosted) : []));
  }
  const path = resolve(main, address.path).replace(/[\\/]\.git$/, '');
  const checkout = await checkoutAt(path, home);
  const other = checkout ?? { main: path, gitDirectory: path };
  const ids = await idsOfRemote(other.gitDirectory, other.main, home, left - 1);
  return ids.length > 0 ? ids : [checkout ? (await recordOf(checkout)).present : await idOfDirectory(path)];
}

async function idOfDirectory(directory: string): Promise<string> {
  return idOf(await withoutLinks(directory));
}

const withoutLinks = (path: string): Promise<string> => realpath(path).catch(() => path);

/** A hash, so that no part of a URL is ever stored. Ids are stored data: a change here splits every project. */
function idOf(text: string): string {
  return createHash('sha256').update(text.normalize()).digest('hex').slice(0, 16);
}
