# A node that joins an existing cluster. Create a join token on any member, then start this node with it; later starts need neither flag:
#   kontiki token create --nodes 1
#   kontiki up --join 10.0.0.1:7420 --token-file FILE

# Name of this node; it must be unique in the cluster. Default: the hostname.
#nodeName: node-2

# IP address at which other nodes reach this node. Default: its address towards --join, else that of the default route.
#nodeIp: 10.0.0.2

# Additional DNS names and IP addresses (SANs) for the API server certificate, for example [kontiki.example.org].
api:
  extraNames: []

# Set only what differs from the defaults: see reference.yaml for every key.
agent:
  # For example {disk: hdd}.
  labels: {}
