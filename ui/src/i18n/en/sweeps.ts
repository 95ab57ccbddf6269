export const sweeps = {
};
