import { expect, test } from 'vitest';
import { resolveConfig, type ConfigError } from './index.js';

/** What is wrong with these keys of `[cluster.coordination]` in a cluster that etcd coordinates, refusals and warnings alike. */
function problemsOf(keys: string, coordinator = 'etcd'): readonly string[] {
  const text = `[cluster]\nenabled = true\ncoordinator = "${coordinator}"\n[cluster.coordination]\n${keys}`;
  try {
    return resolveConfig({ content: { name: 'engram.toml', text }, env: {}, flags: {} }).warnings.map(
      ({ message }) => message,
    );
  } catch (error) {
    return (error as ConfigError).problems.map(({ key, reason }) => `${key} ${reason}`);
  }
}

const endpoints = 'endpoints = ["127.0.0.1:2379"]\n';

test('an etcd that coordinates needs an address', () => {
  expect(problemsOf('')).toEqual(['cluster.coordination.endpoints is needed, because cluster.coordinator is "etcd"']);
  expect(problemsOf(endpoints)).toEqual([]);
});

test('an address without a coordinator that uses it is reported', () => {
  expect(problemsOf(endpoints, 'builtin')).toEqual([
    expect.stringContaining('is not used, because cluster.coordinator is "builtin"'),
  ]);
});

test('a prefix without a slash at its end is refused, because another cluster could share it', () => {
  expect(problemsOf(`${endpoints}prefix = "/engram/shop"`)).toEqual([
    'cluster.coordination.prefix must end with a slash, or the keys of another cluster could begin with it as well',
  ]);
});

test('a user needs a password, a certificate needs its key, and files must exist', () => {
  expect(problemsOf(`${endpoints}username = "engram"`)).toEqual([
    'cluster.coordination.password is needed, because cluster.coordination.username is set',
  ]);
  expect(problemsOf(`${endpoints}cert_file = "/none.crt"`)).toEqual([
    'cluster.coordination.key_file is needed, because cluster.coordination.cert_file is set',
    'cluster.coordination.cert_file names a file that does not exist',
  ]);
});

test('a password that travels in the clear is reported', () => {
  expect(problemsOf('endpoints = ["http://10.0.0.5:2379"]\nusername = "engram"\npassword = "secret"')).toEqual([
    expect.stringContaining('is sent in the clear to http://10.0.0.5:2379'),
  ]);
});
