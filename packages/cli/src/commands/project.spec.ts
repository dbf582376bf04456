import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { mentions, projectOf } from './project.js';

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
  expect(await projectOf(join(home, 'orchard/main/src'), home)).toBe(name);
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
