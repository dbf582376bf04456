import { expect, test } from 'vitest';
import { evictableMark } from '../../core/store/name-usage.js';
import { never, Rows } from '../../core/store/rows.js';
import { Fullness } from './fullness.js';

test.each([
  ['refuse', ''],
  ['evict', evictableMark],
])(
  'a node warns that it will %s, names the store, and warns again only after all partitions had room',
  (verb, mark) => {
    const warnings = [];
    const warn = ({ store, percent }, text) => warnings.push(`${store} ${percent} ${/will (\w+)/.exec(text)[1]}`);
    const fullness = new Fullness({ log: { warn }, bytesMax: 200_000, partitions: 2 });
    for (const step of '0:69 0:71 0:61 1:90 1:0 0:75 0:59 1:80'.split(' ')) {
      const [rows, [partition, percent]] = [new Rows(), step.split(':').map(Number)];
      rows.set('\x01a', { value: '', version: 1, expiresAt: never });
      rows.set('\x01b', { value: mark.padEnd(1_000 * percent), version: 2, expiresAt: never });
      fullness.check(partition, percent > 0 ? rows : undefined);
    }
    expect(warnings).toEqual([`b 71 ${verb}`, `b 80 ${verb}`]);
  },
);
