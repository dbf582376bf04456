/** The clients that `engram setup` knows. Apart from the rest, so that other commands load only this. */
export const clientNames = ['claude-code', 'claude-desktop', 'cursor', 'vscode', 'codex', 'opencode'] as const;

export type ClientName = (typeof clientNames)[number];
