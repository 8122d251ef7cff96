// The page loads the library as a classic script, which defines this global.
declare const Idiomorph: typeof import("idiomorph").Idiomorph;
