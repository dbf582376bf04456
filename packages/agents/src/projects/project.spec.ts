import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isStoredIn, projectMetadata } from '../origins.js';
import { mentions } from '../repeats/index.js';
import { addressOf, remoteIn } from './git-remote.js';
import { directoryOfClient, projectOf } from './project.js';

test.each([
  ['/code/orchard/.git/worktrees/main', 'orchard'],
  ['/code/orchard.git/worktrees/main', 'orchard'],
  ['/code/orchard/.bare/worktrees/main', 'orchard'],
  ['../.bare/worktrees/main', 'orchard'],
  ['../../.dotfiles/worktrees/main', '.dotfiles'],
  ['../.git/modules/main', 'main'],
  ['./.bare', 'main'],
])('a directory whose .git leads to %s is of the project %s', async (link, name) => {
  const home = mkdtempSync(join(tmpdir(), 'engram-project-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  mkdirSync(join(home, 'orchard/main/src'), { recursive: true });
  writeFileSync(join(home, 'orchard/main/.git'), `gitdir: ${link}\r\n`);
  expect(await projectOf(join(home, 'orchard/main/src'), home)).toMatchObject({ name });
  expect(await projectOf(home, home)).toBeUndefined();
});

test.each([
  ['my-app', 'Deploy `My-App` on Fridays.', true],
  ['my-app', 'See acme/my-app.', true],
  ['my-app', '我们在my-app里用Redis', true],
  ['c++ (old)', 'About C++ (old)', true],
  ['cafe\u0301', 'The café is open', true],
  ['my-app', 'The dentist has a new app for my bookings', false],
  ['my-app', 'my-app-backend uses Go', false],
  ['billing-service', 'old_billing-service is gone', false],
  ['orchard', 'Orchards bloom in May', false],
])('%s in %j: %s', (name, text, isMentioned) => expect(mentions(text, name)).toBe(isMentioned));

test.each([
  ['git@GitHub.com:Acme/api.git', 'github.com/acme/api'],
  ['https://ada:s3cr@t@github.com/acme/api/', 'github.com/acme/api'],
  ['https://github.com/acme/api.git?token=s3cret', 'github.com/acme/api'],
  ['ssh://git@ssh.github.com:443/acme/api', 'github.com/acme/api'],
  ['git@ssh.dev.azure.com:v3/acme/shop/api', 'dev.azure.com/acme/shop/api'],
  ['https://acme@dev.azure.com/acme/shop/_git/api', 'dev.azure.com/acme/shop/api'],
  ['https://git.example/scm/shop/api.git', 'git.example/shop/api'],
])('the remote %s is %s', (url, hosted) => expect(addressOf(url)).toEqual({ hosted }));

test('the remote is origin, or else the first, and may be a path of Windows', () => {
  const other = '[remote "fork"]\r\n\turl = "C:\\\\code\\\\api" # mine\r\n[submodule "x"]\r\n\turl = no\r\n';
  expect(addressOf(remoteIn(other)!)).toEqual({ path: 'C:\\code\\api' });
  expect(remoteIn(`${other}[remote "origin"]\r\n\tpushurl = no\r\n\turl = a:b\r\n`)).toBe('a:b');
});

test('clones and worktrees are one project, and repositories of one name are two', async () => {
  const home = mkdtempSync(join(tmpdir(), 'engram-project-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const idsAt = async (directory: string, file: string, text: string) => {
    mkdirSync(dirname(join(home, directory, file)), { recursive: true });
    writeFileSync(join(home, directory, file), text);
    return (await projectOf(join(home, directory), home))!.ids;
  };
  const cloned = (directory: string, url: string) => idsAt(directory, '.git/config', `[remote "origin"]\nurl = ${url}`);
  const [unpublished] = await idsAt('work/api', '.git/config', '');
  expect((await cloned('early', '../work/api'))[0]).toBe(unpublished);
  expect(await idsAt('hobby/api', '.git/config', '')).not.toContain(unpublished);
  const ids = await cloned('work/api', 'git@git.example:acme/api.git');
  expect(ids[0]).toMatch(/^[\da-f]{16}$/);
  expect((await projectOf(join(home, 'work/api'), home)).earlierIds).toEqual([unpublished]);
  expect(await idsAt('branch', '.git', 'gitdir: ../work/api/.git/worktrees/branch')).toEqual(ids);
  expect((await cloned('review', 'https://ada:s3cret@git.example/acme/api'))[0]).toBe(ids[0]);
  expect((await cloned('early', '../work/api/.git'))[0]).toBe(ids[0]);
  expect(await cloned('hobby/api', 'git@git.example:ada/api.git')).not.toContain(ids[0]);
});

test.each([false, true])(
  'repositories without a remote that have one path in turn are two (the first known to 0.4.0: %s)',
  async (isOld) => {
    const home = mkdtempSync(join(tmpdir(), 'engram-project-'));
    onTestFinished(() => rmSync(home, { recursive: true }));
    const at = (path: string) => projectOf(join(home, path), home);
    const factIn = async (path: string) => ({ metadata: projectMetadata(await at(path)) });
    mkdirSync(join(home, 'app'));
    const beforeGit = await factIn('app');
    mkdirSync(join(home, 'app/.git'));
    if (isOld) writeFileSync(join(home, 'app/.git/engram-projects'), beforeGit.metadata.engram_project);
    const first = await factIn('app');
    expect(first.metadata.engram_project === beforeGit.metadata.engram_project).toBe(isOld);
    expect(isStoredIn(await at('app'), beforeGit)).toBe(true);

    renameSync(join(home, 'app'), join(home, 'attic'));
    mkdirSync(join(home, 'app/.git'), { recursive: true });
    const facts = [first, await factIn('app')];
    const owned = [await at('attic'), await at('app')].flatMap((project) =>
      facts.map((fact) => isStoredIn(project, fact)),
    );
    expect(owned).toEqual([true, false, false, true]);
    expect(isStoredIn(await at('attic'), beforeGit)).toBe(true);
  },
);

test('of the folders of a window of Cursor, the first is the project', () => {
  expect(directoryOfClient({ WORKSPACE_FOLDER_PATHS: '/code/a, b,/code/c' })).toBe(resolve('/code/a, b'));
  expect(directoryOfClient({ WORKSPACE_FOLDER_PATHS: '' })).toBeUndefined();
});
