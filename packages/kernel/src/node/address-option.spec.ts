import { once } from 'node:events';
import { expect, test } from 'vitest';
import { addressOption } from './address-option.js';

test.each([
  ['::1:7951', '::1', 7_951],
  [':::7952', '::', 7_952],
  ['127.1:7953', '127.0.0.1', 7_953],
  ['0:7954', '0.0.0.0', 7_954],
  ['bücher.example:7955', 'xn--bcher-kva.example', 7_955],
  ['127.0.0.9:', '127.0.0.9', 0],
])('%s, which earlier releases left to the system, is read with a warning', async (text, host, port) => {
  const warned = once(process, 'warning');
  expect(addressOption('listen', text)).toEqual({ host, port });
  expect((await warned)[0].message).toContain(`option listen has "${text}", which is read as`);
});
