export function isLitter(name: string): boolean;
export function namesIn(directory: string): string[];
export function packagesIn(directory: string): string[];
export function packageFolders(checkout?: string): string[];
export function projectFiles(checkout?: string): string[];
export function pagesIn(directory: string): string[];
