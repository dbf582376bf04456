import type { RemoteOptions } from '@engram/terminal/remote-options';

export type Place = RemoteOptions & { readonly space?: string };

/** With the options that lead to the same node and space. */
export function forgetCommandFor(ids: readonly string[], { url, dataDir, apiKeyFile, ca, space }: Place): string {
  const options = Object.entries({ url, 'data-dir': dataDir, 'api-key-file': apiKeyFile, ca, space }).flatMap(
    ([name, value]) => (value === undefined ? [] : `--${name} ${/^[\w.:/-]+$/.test(value) ? value : `"${value}"`}`),
  );
  const endOfOptions = ids.some((id) => id.startsWith('-')) ? ['--'] : [];
  return ['engram forget', ...options, ...endOfOptions, ...ids].join(' ');
}
