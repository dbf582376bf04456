import type { PrintableValue } from '@engram/api/http';
import { keys } from './keys.js';
import type { LoadedConfig } from './load.js';
import { describeSource } from './settings.js';
import { formatValue } from './values.js';

/** Every effective value without secrets. All code that prints or logs a configuration must use this function. */
export function printableConfig({ config, provenance }: LoadedConfig): readonly PrintableValue[] {
  return [...keys.values()].map((key) => {
    const value = key.path
      .split('.')
      .reduce<unknown>((table, word) => (table as Record<string, unknown>)[word], config);
    const written = formatValue(key, value);
    const source = describeSource(provenance.get(key.path)!);
    if (value === undefined) return { path: key.path, written, source };
    return { path: key.path, written, source, value: key.secret ? written : (JSON.parse(written) as unknown) };
  });
}
