# The most common settings; see reference.yaml for all others. Save as /etc/kontiki/config.yaml, which kontiki up and all other commands read.

# Name of this node. Default: the hostname.
#nodeName: node-1

# IP address at which other nodes reach this node. Default: its address towards --join, else that of the default route.
#nodeIp: 10.0.0.1

# Data directory. Choose the largest disk: it holds images and volumes.
#dataDir: /var/lib/kontiki
