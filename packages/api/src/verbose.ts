/** Whether a log shows each request. Asked once, so that requests cost nothing more where it does not. */
export function isVerbose({ level }: { readonly level?: string }): boolean {
  return level === 'debug' || level === 'trace';
}
