export function installArguments(manager: 'npm' | 'pnpm' | 'yarn', names: readonly string[]): string[];
