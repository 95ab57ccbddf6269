# Settings of cvlab for this machine. ~/.config/cvlab/cvlab.yaml has those of one user, which win. Flags and CVLAB_… variables are stronger.
# Everybody can read this file: keep tokens out of it.

# server_url: https://gpu1:8000     # the node that commands talk to; without it, the one on this machine

# For the node of this machine:
# device_id: gpu1                   # what people call it; without it, the host name
# data_dir: /var/lib/cvlab
# labels: {zone: b}                 # what configs may ask for: "where: {zone: b}"
# kit: {dir: /opt/cvlab-kit}        # checkout of cvlab-kit that runs configs here
# environments: {default: /opt/conda/envs/torch}
