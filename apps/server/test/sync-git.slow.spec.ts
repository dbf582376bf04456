/** What an import takes from Git: dates, what is ignored, and which checkout is the later one. */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
beforeAll(async () => void (lab = await startNotesLab()));
afterAll(() => lab.close());

function newRepository(space: string) {
  const at = (path: string) => join(lab.home, space, path);
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=u', '-c', 'user.email=u@example.com', ...args], {
      cwd: at('main'),
      env: { PATH: process.env['PATH'], HOME: lab.home },
      stdio: 'pipe',
    });
  const write = (path: string, text: string) => lab.write(`${space}/main/${path}`, text);
  write('.gitignore', '');
  git('init');
  const current = async () => (await lab.list(space)).filter(({ superseded }) => !superseded);
  return {
    at,
    git,
    write,
    current,
    commit: (year: number) => (git('add', '-A'), git('commit', '-m', 'x', '--date', `${year}-01-01T00:00:00Z`)),
    sync: (path = 'main', ...flags: string[]) => lab.engram(['import', at(path), '--sync', '--space', space, ...flags]),
    texts: async () => (await current()).map(({ content }) => content).sort(),
  };
}

test('notes have their folders and the dates of their commits, and Git decides what is ignored', async () => {
  const { write, commit, sync, current } = newRepository('dates');
  for (let file = 0; file < 10; file++) write(`docs/build/${file}/README.md`, 'old');
  commit(2021);
  write('docs/build/9/README.md', 'new');
  commit(2022);
  write('.gitignore', 'build/');
  lab.write('.config/git/ignore', 'private.md');
  for (const name of ['private.md', 'docs/build/output.md']) write(name, 'ignored');
  await sync();
  expect((await current()).map(({ content, when }) => `${content} ${when.slice(0, 4)}`).sort()).toEqual([
    ...Array.from({ length: 9 }, (_, file) => `build/${file}: old 2021`),
    'build/9: new 2022',
  ]);
});

test('a lagging worktree or clone and a sparse checkout undo nothing, but their own edits apply', async () => {
  const { at, git, write, commit, sync, texts } = newRepository('lagging');
  write('ship.md', 'rsync');
  write('gone.md', 'x');
  commit(2021);
  git('worktree', 'add', '--detach', at('old'));
  write('ship.md', 'pipeline');
  rmSync(at('main/gone.md'));
  commit(2022);
  git('clone', '.', at('clone'));
  write('ship.md', 'robot');
  write('rules/freeze.md', 'December');
  commit(2023);
  await sync();
  for (const path of ['old', 'clone']) expect((await sync(path)).err).toContain('another checkout');
  git('sparse-checkout', 'set', 'other');
  await sync();
  expect(await texts()).toEqual(['rules > freeze: December', 'ship: robot']);
  lab.write('lagging/old/ship.md', 'by hand');
  await sync('old');
  expect(await texts()).toEqual(['rules > freeze: December', 'ship: by hand']);
});

test.each(['main', 'clone'])(
  'a lagging clone brings back no deleted file or line, which %s had stored',
  async (first) => {
    const { at, git, write, commit, sync, texts } = newRepository(`deleted-${first}`);
    write('ship.md', '- kept\n- line');
    write('gone.md', '- file');
    commit(2021);
    git('clone', '.', at('clone'));
    write('gone.md', '- file\n- more');
    commit(2022);
    await sync(first);
    write('ship.md', '- kept');
    rmSync(at('main/gone.md'));
    commit(2023);
    await sync();
    expect((await sync('clone', '--dry-run')).err).toContain('another checkout');
    expect((await sync('clone')).err).toContain('another checkout');
    expect(await texts()).toEqual(['ship: kept']);

    // The checkout that has removed a text may undo that, and so may a later commit or --force in any other.
    const all = ['gone: file', 'gone: more', 'ship: kept', 'ship: line'];
    const after = async (path: string, ...args: string[]) => (git('-C', at(path), ...args), await sync(path), texts());
    expect(await after('main', 'checkout', 'HEAD~')).toEqual(all);
    expect(await after('main', 'checkout', '-')).toEqual(['ship: kept']);
    await sync('clone', '--force');
    expect(await texts()).toEqual(['gone: file', 'ship: kept', 'ship: line']);
    expect(await after('clone', 'pull')).toEqual(['ship: kept']);
    expect(await after('clone', 'revert', '--no-edit', 'HEAD')).toEqual(all);
  },
);

test('a remote with a short name is the project that insteadOf makes of it', async () => {
  const { at, git, write, commit, sync, texts } = newRepository('short');
  write('ship.md', 'rsync');
  commit(2021);
  git('clone', '.', at('clone'));
  git('remote', 'add', 'origin', 'https://git.example/team/ship.git');
  git('-C', at('clone'), 'remote', 'set-url', 'origin', 'team:ship');
  git('config', '--global', 'url.git@git.example:team/.insteadOf', 'team:');
  await sync();
  await sync('clone');
  expect(await texts()).toEqual(['ship: rsync']);
});

test('a correction yields to a later edit of its text, and to no other', async () => {
  const { write, sync, current, texts } = newRepository('yield');
  const after = async (port: number, other: string) => {
    write('README.md', `- The database listens on port ${port}\n- ${other}`);
    await sync();
    return texts();
  };
  await after(5433, 'Ask Noor');
  const { id } = (await current()).find(({ content }) => content.includes('5433'))!;
  await lab.engram(['store', 'The port is 6544', '--supersedes', id, '--space', 'yield']);
  expect(await after(5433, 'Ask Bo')).toEqual(['Ask Bo', 'The port is 6544']);
  for (const port of [6544, 7000, 5433, 5433, 8000])
    expect(await after(port, 'Ask Bo')).toEqual(['Ask Bo', `The database listens on port ${port}`]);
});

test('a lagging clone does not renew the correction of a line that was edited and then deleted', async () => {
  const { at, git, write, commit, sync, current, texts } = newRepository('renew');
  write('README.md', '- Ask Bo\n- The port is 5433');
  commit(2021);
  git('clone', '.', at('clone'));
  await sync();
  const { id } = (await current()).find(({ content }) => content.includes('5433'))!;
  await lab.engram(['store', 'The port is 7000', '--supersedes', id, '--space', 'renew']);
  write('README.md', '- Ask Bo\n- The port is 8000');
  await sync();
  write('README.md', '- Ask Bo');
  commit(2022);
  for (const path of ['main', 'clone']) await sync(path);
  expect(await texts()).toEqual(['Ask Bo', '[deleted]']);
  git('checkout', 'HEAD~');
  await sync();
  expect(await texts()).toEqual(['Ask Bo', 'The port is 7000']);
});

test('a list in front matter stays a list beside a title that is not YAML', async () => {
  const { write, sync, current } = newRepository('matter');
  write('README.md', '---\ntitle: Ports: all\ntags:\n  - alpha\n  - beta\n---\nText');
  await sync();
  expect(await current()).toMatchObject([{ content: 'Ports: all: Text', tags: ['main', 'alpha', 'beta'] }]);
});
