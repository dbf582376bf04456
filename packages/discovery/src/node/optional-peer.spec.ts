import { expect, test } from 'vitest';
import { loadOptionalPeer, type OptionalPeer } from './optional-peer.js';

test('an installed library is loaded @slow', async () => {
  expect(await loadOptionalPeer('kubernetes', '@kubernetes/client-node')).toHaveProperty('KubeConfig');
});

test('a missing library is reported with the install command', async () => {
  const absent = 'engram-no-such-package' as OptionalPeer;
  await expect(loadOptionalPeer('aws', absent)).rejects.toMatchObject({
    code: 'discovery_failed',
    message: 'aws: the package engram-no-such-package, which this source needs, is not installed',
    hint: expect.stringMatching(/^Run: npm install engram-no-such-package/),
  });
});

test('a library with missing dependencies is reported as broken, not as missing', async () => {
  const load = () =>
    Promise.reject(
      Object.assign(new Error("Cannot find package 'tslib' imported from client-ec2"), {
        code: 'ERR_MODULE_NOT_FOUND',
      }),
    );
  await expect(loadOptionalPeer('aws', '@aws-sdk/client-ec2', load)).rejects.toMatchObject({
    message: expect.stringContaining('does not load'),
    hint: expect.stringContaining('Reinstall it: npm'),
  });
});
