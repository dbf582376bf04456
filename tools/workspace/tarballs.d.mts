export function installArguments(manager: 'npm' | 'pnpm' | 'yarn', names: readonly string[]): string[];
export function readTarballs(): { manifest: { name: string; exports?: object } }[];
