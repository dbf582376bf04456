import { expect, onTestFinished, test, vi } from 'vitest';
import { resolveClusterNodeOptions } from './cluster-node-options.js';

test.each([
  [{ listenPeers: '0.0.0.0:7947' }, 1],
  [{ listenPeers: '[::]:7947' }, 1],
  [{ listenPeers: '[::1]:7947' }, 0],
  [{ listenPeers: '0.0.0.0:7947', allowUnauthenticated: true }, 0],
  [{ listenPeers: '0.0.0.0:7947', keys: [Buffer.alloc(32, 7).toString('base64')] }, 0],
  [{}, 0],
])('the options %j get %i warnings of a port that anybody may write to', (options, count) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());

  resolveClusterNodeOptions({ id: 'a', dataDirectory: 'a', ...options });

  expect(warn.mock.calls).toEqual(
    Array(count).fill([expect.stringContaining('listenPeers'), { code: 'ENGRAM_UNAUTHENTICATED' }]),
  );
});
