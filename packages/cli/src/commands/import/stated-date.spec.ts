import { expect, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

const day = '2021-03-04T00:00:00.000Z';

async function read(head: string) {
  const stdin = `${head}\n\n## Decision\n\nWe use queues.\n`;
  const { out, err } = await run(['import', '-', '--from', 'markdown', '--dry-run', '--data-dir', 'absent'], { stdin });
  expect(out).toContain('We use queues');
  return { when: /"when":"([^"]+)"/.exec(out)?.[1], err };
}

test.each([
  ['# 7. Queues\n\nDate: 2021-03-04', day],
  ['# Queues\r\n\r\n* Status: accepted\r\n* Date: 2021-03-04 <!-- optional -->\r', day],
  ['# Queues\n**Date:** March 4, 2021', day],
  ['# Queues\n- **Date**: 2021-03-04 (amended later)', day],
  ['# Queues\n\n| Status | accepted |\n|---|---|\n| Date | 2021-03-04 |', day],
  ['# Queues\n\n## Status\n\nAccepted\n\n## Date\n\n2021-03-04', day],
  ['---\ndate: 2021-03-04\n---\n# Queues\n\nDate: 2020-01-01', day],
  ['# Log\n\nDate: 2021-03-04\n\nDate: 2021-03-05', undefined],
  ['# Plans\n\n## Party\n\nDate: 2021-03-04', undefined],
  ['# Headers\n\n```\nDate: 2021-03-04\n```', undefined],
  [`# Plans\n${'More.\n'.repeat(20)}Date: 2021-03-04`, undefined],
])('the notes under %j are dated %s', async (head, when) => {
  expect((await read(head)).when).toBe(when);
});

test('an ambiguous date is named, not guessed', async () => {
  expect(await read('# Queues\n\nDate: 03/04/2021')).toEqual({
    when: undefined,
    err: expect.stringContaining('the date under a title is not clear'),
  });
});
