export function useScratchHome(): void;
