import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { gzipSync } from 'node:zlib';
import { copyLicense, library } from '../../tsup.library.mjs';

const config = library(
  [
    'src/index.ts',
    'src/on-demand.ts',
    'src/node/internal.ts',
    'src/core/index.ts',
    'src/node/index.ts',
    'src/testing/index.ts',
    'src/testing/internal.ts',
    'src/node/membership/index.ts',
    'src/node/membership/incompatible-release.ts',
    'src/adapters/express-session.ts',
    'src/adapters/express-rate-limit.ts',
    'src/adapters/keyv.ts',
    'src/adapters/schedule.ts',
  ],
  // With croner bundled, all nodes of a release find the same ticks.
  ['croner'],
);

/** Only Linux needs the add-on to lock a directory. */
function embeddedAddOns(): string {
  const { resolve } = createRequire(`${process.cwd()}/`);
  const read = (file: string): Buffer => readFileSync(resolve(`fs-native-extensions/${file}`));
  const { version } = JSON.parse(read('package.json').toString());
  const addOns = ['linux-x64', 'linux-arm64'].map((machine) => {
    const file = gzipSync(read(`prebuilds/${machine}/fs-native-extensions.node`)).toString('base64');
    return [machine, { version, file }];
  });
  return `export const embeddedAddOns = ${JSON.stringify(Object.fromEntries(addOns))};`;
}

export default {
  ...config,
  esbuildPlugins: [
    ...config.esbuildPlugins,
    {
      name: 'embedded-add-ons',
      setup: ({ onLoad }) => onLoad({ filter: /embedded-add-ons\.ts$/ }, () => ({ contents: embeddedAddOns() })),
    },
  ],
  async onSuccess() {
    copyLicense('fs-native-extensions');
    await config.onSuccess();
  },
};
